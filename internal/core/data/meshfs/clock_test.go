package meshfs

import (
	"fmt"
	"io/fs"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/data/meshfs/namespace"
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

// stepwise is a removal of /d that a test runs by hand. It begins with the files /d/e/a and /d/e/b.
type stepwise struct {
	removal
	d, e, a namespace.Entry
}

func beginStepwise(t *testing.T, tree *Tree) *stepwise {
	check(t, tree.Mkdir(t.Context(), "/d/e", 0o755, true))
	mustWrite(t, tree, "/d/e/a", "a")
	mustWrite(t, tree, "/d/e/b", "b")
	lookup := func(name string) namespace.Entry {
		e, err := tree.lookup(t.Context(), name)
		check(t, err)
		return e
	}

	s := &stepwise{Tree: tree, all: true, d: lookup("/d"), e: lookup("/d/e"), a: lookup("/d/e/a")}
	check(t, s.begin(t.Context(), s.d))
	return s
}

// TestRestoreAfterADisturbedRemoval restores a directory at once, and also after one of its files.
func TestRestoreAfterADisturbedRemoval(t *testing.T) {
	ctx := t.Context()
	for what, c := range map[string]struct {
		skew   time.Duration // of the node that begins
		finish func(t *testing.T, s *stepwise, other *Tree)
		want   string
	}{
		"another node overtakes it": {0, func(t *testing.T, s *stepwise, other *Tree) {
			check(t, s.remove(ctx, s.a))
			check(t, other.Remove(ctx, "/d", true))
			check(t, ignore(s.remove(ctx, s.e), fs.ErrNotExist))
			check(t, ignore(s.remove(ctx, s.d), fs.ErrNotExist))
		}, "a b"},
		"it is interrupted, and a slower node repeats it": {skew, func(t *testing.T, s *stepwise, other *Tree) {
			check(t, s.remove(ctx, s.a))
			check(t, other.Remove(ctx, "/d", true))
		}, "a b"},
		"a file is saved twice just before its directory goes": {0, func(t *testing.T, s *stepwise, other *Tree) {
			check(t, s.empty(ctx, "/d/e"))
			mustWrite(t, other, "/d/e/c", "old")
			mustWrite(t, other, "/d/e/c", "new")
			for _, folder := range []namespace.Entry{s.e, s.d} {
				check(t, s.discard(ctx, folder))
				check(t, s.sweep(ctx, folder))
			}
		}, "a b new"},
	} {
		for _, names := range [][]string{{"/d"}, {"/d/e/a", "/d"}} {
			t.Run(fmt.Sprint(what, names), func(t *testing.T) {
				t.Parallel()
				trees, _ := skewedTrees(t, c.skew, 0)
				c.finish(t, beginStepwise(t, trees[0]), trees[1])

				for _, name := range names {
					_, err := trees[1].Restore(ctx, name, api.RestoreOptions{}, nil)
					check(t, err)
				}
				if got := contents(t, trees[1]); got != c.want {
					t.Errorf("the files hold %q, want %q", got, c.want)
				}
			})
		}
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
