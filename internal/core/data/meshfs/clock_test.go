package meshfs

import (
	"io/fs"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/data/trash"
	"github.com/meshnode/meshnode/protocol"
)

func TestLogicalClock(t *testing.T) {
	epoch := time.Unix(1_800_000_000, 0)
	own := epoch
	c := &logicalClock{physical: func() time.Time { return own }}
	const tick = time.Microsecond
	for _, step := range []struct {
		what                      string
		own, stamp, changed, want time.Duration // after epoch; changed is 0 for an earlier release
	}{
		{"an earlier change", 0, 0, -time.Second, 0},
		{"no time has passed", 0, 0, -time.Second, tick},
		{"a change far ahead", time.Second, 0, time.Hour, time.Second},
		{"a change a little ahead", time.Second, time.Hour, 20 * time.Second, 20*time.Second + tick},
		{"an earlier release", time.Second, 30 * time.Second, 0, 30*time.Second + tick},
		{"the node's clock catches up", time.Hour, 0, 0, time.Hour},
		{"it is set back a little", time.Hour - time.Second, 0, 0, time.Hour + tick},
		{"it is set back far", time.Minute, 0, 0, time.Minute},
	} {
		own = epoch.Add(step.own)
		stored := &protocol.Entry{Stamp: protocol.Stamp{At: epoch.Add(step.stamp).UnixMicro()}, File: &protocol.FileState{}}
		if step.changed != 0 {
			stored.File.Changed = epoch.Add(step.changed).UnixMicro()
		}
		c.observe(stored)
		if got := c.now().Sub(epoch); got != step.want {
			t.Errorf("%s: the time is %v, want %v", step.what, got, step.want)
		}
	}
}

// TestRestoreUnderSkew has nodes take turns faster than their clocks differ. Each case begins with /d/e/a holding
// "old", and ends with a restore of /d.
func TestRestoreUnderSkew(t *testing.T) {
	for _, c := range []struct{ steps, want string }{
		{"fast write /d/e/a; slow rm /d/e/a", "new"},
		{"fast write /d/e/a; slow rm /d", "new"},
		{"fast rm /d/e/a; slow write /d/e/a; slow rm /d/e/a", "new"},
		{"fast rm /d/e/a; slow write /d/b; slow rm /d", "new"},
		{"fast rm /d; slow mkdir /d; slow write /d/b; slow rm /d", "new"},
		{"fast rm /d; slow mkdir /d; slow write /d/b; third rm /d/b", "new"},
		{"fast rm /d/e/a; slow mv /d; slow mkdir /d; slow write /d/b; slow rm /d/b", "new"},
		{"slow write /d/b; fast rm /d; fast mkdir /d; fast erase /d; slow restore /d/b", "new old"},
		{"fast mv /d; slow mkdir /d; slow write /d/b; slow rm /d/b", "new old"},
		{"fast erase /d; slow mkdir /d; slow write /d/b; slow rm /d/b", "new"},
		{"slow write /d/b; slow rm /d; fast restore /d/b; slow write /d/e; slow rm /d/e", "new new"},
	} {
		t.Run(c.steps, func(t *testing.T) {
			t.Parallel()
			trees, _ := skewedTrees(t, 0, skew, 0)
			nodes, ctx := map[string]*Tree{"slow": trees[0], "fast": trees[1], "third": trees[2]}, t.Context()
			check(t, nodes["slow"].Mkdir(ctx, "/d/e", 0o755, true))
			mustWrite(t, nodes["slow"], "/d/e/a", "old")

			for step := range strings.SplitSeq(c.steps+"; slow restore /d", "; ") {
				words := strings.Fields(step)
				switch tree, name := nodes[words[0]], words[2]; words[1] {
				case "write":
					mustWrite(t, tree, name, "new")
				case "mkdir":
					check(t, tree.Mkdir(ctx, name, 0o755, false))
				case "mv":
					check(t, tree.Copy(ctx, name, "/moved", CopyOptions{Move: true}))
				case "rm":
					check(t, tree.Remove(ctx, name, true))
				case "erase":
					check(t, tree.RemovePermanently(ctx, name, true))
				case "restore":
					_, err := tree.Restore(ctx, name, api.RestoreOptions{}, nil)
					check(t, err)
				}
			}
			if got := contents(t, nodes["slow"]); got != c.want {
				t.Errorf("the files hold %q, want %q", got, c.want)
			}
		})
	}
}

// TestRestoreAfterTwoRemovals has two nodes remove one directory at once. The one that began first ends last.
func TestRestoreAfterTwoRemovals(t *testing.T) {
	trees, _ := skewedTrees(t, 0, 0)
	ctx := t.Context()
	check(t, trees[0].Mkdir(ctx, "/d", 0o755, false))
	mustWrite(t, trees[0], "/d/a", "a")
	mustWrite(t, trees[0], "/d/b", "b")
	folder, err := trees[0].lookup(ctx, "/d")
	check(t, err)
	files, err := trees[0].children(ctx, "/d")
	check(t, err)

	first := removal{Tree: trees[0], all: true, root: "/d", at: newRemovalTime(trees[0].clock)}
	check(t, first.remove(ctx, files[0]))
	check(t, trees[1].Remove(ctx, "/d", true))
	check(t, ignore(first.remove(ctx, folder), fs.ErrNotExist))

	_, err = trees[0].Restore(ctx, "/d", api.RestoreOptions{}, nil)
	if got := contents(t, trees[0]); err != nil || got != "a b" {
		t.Errorf("Restore returned %v, and the files hold %q", err, got)
	}
}

// TestRestoreAfterSavesDuringARemoval has a file saved twice just before its directory is discarded.
func TestRestoreAfterSavesDuringARemoval(t *testing.T) {
	tree, ctx := newTree(t), t.Context()
	check(t, tree.Mkdir(ctx, "/d", 0o755, false))
	mustWrite(t, tree, "/d/a", "a")
	folder, err := tree.lookup(ctx, "/d")
	check(t, err)

	r := removal{Tree: tree, all: true, root: "/d", at: newRemovalTime(tree.clock)}
	check(t, r.empty(ctx, "/d"))
	mustWrite(t, tree, "/d/b", "old")
	mustWrite(t, tree, "/d/b", "new")
	check(t, r.discard(ctx, folder))
	check(t, r.sweep(ctx, folder))

	_, err = tree.Restore(ctx, "/d", api.RestoreOptions{}, nil)
	if got := contents(t, tree); err != nil || got != "a new" {
		t.Errorf("Restore returned %v, and the files hold %q", err, got)
	}
}

// TestClockThatIsFarOff checks that such a node neither dates nor disorders the later items of a path.
func TestClockThatIsFarOff(t *testing.T) {
	trees, _ := skewedTrees(t, 0, skew, 2*trash.KeepFor)
	right, fast, wrong, ctx := trees[0], trees[1], trees[2], t.Context()
	check(t, right.Mkdir(ctx, "/d", 0o755, false))
	mustWrite(t, wrong, "/d/a", "old")
	mustWrite(t, fast, "/d/a", "new")
	check(t, right.Remove(ctx, "/d", true))

	entries, err := right.Trash(ctx, "/")
	check(t, err)
	if len(entries) != 2 || entries[0].Removed.After(time.Now().Add(maxLead)) {
		t.Errorf("the trash lists %+v, want two entries that are not far in the future", entries)
	}
	_, err = right.Restore(ctx, "/d", api.RestoreOptions{}, nil)
	if got := contents(t, right); err != nil || got != "new" {
		t.Errorf("Restore returned %v, and the files hold %q", err, got)
	}
}
