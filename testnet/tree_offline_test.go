//go:build e2e

package testnet_test

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/testnet"
)

// offline is a simulated mesh for scenarios in which nodes work without each other.
type offline struct {
	*treeModel
}

func runOffline(t *testing.T, nodes int, scenario func(m offline)) {
	t.Parallel()
	cfg := testnet.Config{Nodes: nodes, Dir: t.TempDir(), Funcs: map[string]node.Func{"copy": copyFunc}}
	simulate(t, cfg, func(t *testing.T, net *testnet.Net) {
		m := offline{&treeModel{t: t, net: net, dir: cfg.Dir, nodes: make([]modelNode, nodes)}}
		m.settle(m.all())
		scenario(m)
	})
}

func (m offline) tree(i int) *node.Tree { return m.net.Node(i).Tree() }

func (m offline) put(i int, name, text string) {
	m.t.Helper()
	m.must(m.tree(i).Mkdir(m.t.Context(), filepath.Dir(name), 0o755, true))
	_, err := m.tree(i).Write(m.t.Context(), node.FileInfo{Path: name}, strings.NewReader(text))
	m.must(err)
}

// expect checks the files that every running node shows, each as "path=text", after it has collected
// its garbage. A conflict file is shown as "original~=text".
func (m offline) expect(want ...string) {
	m.t.Helper()
	for _, i := range m.net.Alive() {
		m.collect(i)
	}
	for _, i := range m.net.Alive() {
		var got []string
		view, _ := m.list(i)
		for _, info := range view.files {
			var text strings.Builder
			m.must(m.tree(i).Read(m.t.Context(), info, 0, -1, &text))
			if original, ok := node.ConflictOf(info.Path); ok {
				info.Path = original + "~"
			}
			got = append(got, info.Path+"="+text.String())
		}
		if slices.Sort(got); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
			m.failf("node %d shows %q, want %q", i, got, want)
		}
	}
}

// TestLoneNodeSeesEverything cuts one node of five off right after another has written.
func TestLoneNodeSeesEverything(t *testing.T) {
	runOffline(t, 5, func(m offline) {
		t, ctx := m.t, m.t.Context()
		var want []string
		for i := range 20 {
			m.put(0, fmt.Sprintf("/data/%02d/f", i), "x")
			m.put(0, fmt.Sprintf("/junk/%02d/f", i), "x")
			want = append(want, fmt.Sprintf("/moved/%02d/f=x", i))
		}
		m.put(4, "/mine", "x") // the laptop has this content
		time.Sleep(time.Second)
		m.split([]int{0, 1, 2, 3}, []int{4})

		if files, _, err := node.GlobTree(ctx, m.tree(4), "/data"); err != nil || len(files) != 20 {
			t.Errorf("a job would read %d files, %v", len(files), err)
		}
		for i := range 20 {
			info := node.FileInfo{Path: fmt.Sprintf("/data/%02d/f", i), New: true}
			if _, err := m.tree(4).Write(ctx, info, strings.NewReader("other")); !errors.Is(err, fs.ErrExist) {
				t.Errorf("creating the existing %s: %v", info.Path, err)
			}
		}
		m.must(errors.Join(m.tree(4).Rename(ctx, "/data", "/moved"), m.tree(4).Remove(ctx, "/junk", true)))
		m.net.Heal()
		m.settle(m.all())
		m.expect(append(want, "/mine=x")...)
		if pins, err := m.net.Node(0).Pins(ctx, ""); err != nil || len(pins) != 21 {
			t.Errorf("%d pins for 21 files, %v", len(pins), err)
		}
	})
}

// TestContentOutOfReach checks that a lone node names the files that it cannot read, and does not
// begin a move that it cannot finish.
func TestContentOutOfReach(t *testing.T) {
	runOffline(t, 2, func(m offline) {
		t, ctx := m.t, m.t.Context()
		m.put(0, "/d/near", "near")
		for i := 0; ; i++ { // until the only copy is on the other node
			info, err := m.tree(0).Write(ctx, node.FileInfo{Path: "/d/far", Copies: 1}, strings.NewReader(fmt.Sprint(i)))
			m.must(err)
			if !slices.Contains(m.net.Node(0).Holders(ctx, info.CID), m.net.Node(1).ID()) || i == 100 {
				break
			}
		}
		m.runOnly([]int{1})
		local := filepath.Join(t.TempDir(), "d")
		if done, err := m.tree(1).Get(ctx, "/d", local, false, nil); !errors.Is(err, node.ErrNotFound) ||
			!strings.Contains(err.Error(), "/d/far") || done.Files != 1 {
			t.Errorf("Get returned %+v, %v", done, err)
		}
		if err := m.tree(1).Rename(ctx, "/d", "/e"); !errors.Is(err, node.ErrNotFound) {
			t.Errorf("Rename returned %v", err)
		}
		if got := paths(t, ctx, m.tree(1), "/"); got != "/ /d /d/far /d/near" {
			t.Errorf("the tree is %s", got)
		}
	})
}

// TestEditsSurviveTheirDirectory edits inside directories that the other node renames, removes or replaces.
func TestEditsSurviveTheirDirectory(t *testing.T) {
	runOffline(t, 2, func(m offline) {
		ctx := m.t.Context()
		for _, name := range []string{"/draft/plan", "/gone/sub/old", "/kind/old"} {
			m.put(0, name, "old")
		}
		m.runOnly([]int{0})
		m.put(0, "/draft/new", "new")
		m.put(0, "/draft/plan", "edited")
		m.put(0, "/gone/sub/new", "deep")
		m.put(0, "/kind/new", "inside")
		m.runOnly([]int{1})
		m.must(errors.Join(m.tree(1).Rename(ctx, "/draft", "/final"), m.tree(1).Remove(ctx, "/gone", true), m.tree(1).Remove(ctx, "/kind", true)))
		m.put(1, "/kind", "a file now")
		m.runOnly(m.all())
		m.expect("/draft/new=new", "/draft/plan=edited", "/final/plan=old", "/gone/sub/new=deep", "/kind/new=inside", "/kind~=a file now")
	})
}

// TestConflictSurvivesARestart stops the node with the losing version right after it has rejoined.
func TestConflictSurvivesARestart(t *testing.T) {
	runOffline(t, 2, func(m offline) {
		m.put(0, "/notes", "old")
		m.runOnly([]int{0})
		m.put(0, "/notes", "laptop")
		m.runOnly([]int{1})
		m.put(1, "/notes", "desk")
		m.must(m.net.Restart(m.t.Context(), 0, testnet.KeepDisk))
		time.Sleep(3 * time.Second)
		m.net.Kill(0)
		m.runOnly(m.all())
		m.expect("/notes=desk", "/notes~=laptop")

		view, _ := m.list(0)
		m.must(m.tree(0).Rename(m.t.Context(), view.files[1].Path, "/notes"))
		m.expect("/notes=laptop")
	})
}

func TestRestoredNodeErasesNothing(t *testing.T) {
	runOffline(t, 2, func(m offline) {
		home, backup := filepath.Join(m.dir, "node-00"), m.t.TempDir()
		m.put(0, "/notes", "first")
		m.put(0, "/deleted", "deleted")
		m.runOnly(nil)
		m.must(os.CopyFS(backup, os.DirFS(home)))
		m.runOnly(m.all())
		m.put(0, "/notes", "second")
		m.must(m.tree(0).Remove(m.t.Context(), "/deleted", false))
		m.runOnly(nil)
		m.must(errors.Join(os.RemoveAll(home), os.CopyFS(home, os.DirFS(backup))))
		m.runOnly([]int{0})
		m.put(0, "/notes", "after the restore")
		m.runOnly(m.all())
		m.expect("/notes=after the restore", "/notes~=second")
	})
}

// TestFileIsGoneOrWhole removes files on one node, while the other later changes the attributes of
// one and saves the other again with the same content.
func TestFileIsGoneOrWhole(t *testing.T) {
	runOffline(t, 2, func(m offline) {
		ctx, mode := m.t.Context(), fs.FileMode(0o600)
		m.put(0, "/chmod", "one")
		m.put(0, "/saved", "two")
		m.runOnly([]int{1})
		m.put(1, "/saved", "two")
		m.runOnly([]int{0})
		m.must(errors.Join(m.tree(0).Remove(ctx, "/chmod", false), m.tree(0).Remove(ctx, "/saved", false)))
		m.expect()
		m.runOnly([]int{1})
		m.must(m.tree(1).SetAttributes(ctx, "/chmod", &mode, nil))
		m.runOnly(m.all())
		m.expect("/saved=two")
	})
}

func TestDirectoryTimes(t *testing.T) {
	runOffline(t, 2, func(m offline) {
		t, ctx := m.t, m.t.Context()
		timeOf := func(name string) time.Time {
			info, err := m.tree(1).Stat(ctx, name)
			m.must(err)
			return info.ModTime
		}
		m.put(0, "/d/sub/f", "x")
		for _, c := range []struct {
			what, directory string
			change          func() error
		}{
			{"creating", "/d", func() error { return m.tree(0).Symlink(ctx, "x", "/d/l") }},
			{"moving out", "/d", func() error { return m.tree(0).Rename(ctx, "/d/l", "/l") }},
			{"removing", "/", func() error { return m.tree(0).Remove(ctx, "/l", false) }},
		} {
			before := timeOf(c.directory)
			time.Sleep(time.Second)
			if m.must(c.change()); !timeOf(c.directory).After(before) {
				t.Errorf("%s a name left the time of %s at %v", c.what, c.directory, before)
			}
		}
		exact := time.Date(2020, 6, 1, 1, 2, 3, 123456789, time.UTC)
		names := []string{"", "/sub", "/sub/f"}
		for _, name := range names {
			m.must(m.tree(0).SetAttributes(ctx, "/d"+name, nil, &exact))
		}
		m.must(m.tree(0).Rename(ctx, "/d", "/e"))
		for _, name := range names {
			if got := timeOf("/e" + name); !got.Equal(exact) {
				t.Errorf("after a move, /e%s has the time %v, want %v", name, got, exact)
			}
		}
	})
}
