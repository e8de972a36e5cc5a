package node_test

import (
	"errors"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/node"
)

// TestCheckRepairsReleasedDamage checks a node directory in which release c9c2f13 left orphans, an
// edit without a name, and names without pins. See testdata/c9c2f13.sh for how they came about.
func TestCheckRepairsReleasedDamage(t *testing.T) {
	dir, offset := unpackReleasedStore(t, "c9c2f13-damaged.tar.gz")
	n, _ := startReleasedStore(t, dir, offset)
	collect := func() {
		n.EndLeases()
		_, err := n.Collect(t.Context(), node.CollectOptions{All: true})
		must(t, err)
	}
	collect() // must not remove anything that the check can still save

	checked, err := n.Check(t.Context(), 0, nil)
	must(t, err)
	tree := checked.Tree
	if tree.Error != "" || len(tree.Recovered) != 1 || !slices.Contains(tree.Repinned, "/unpinned.txt") ||
		len(tree.Missing) != 1 || tree.Missing[0].Path != "/collected.txt" {
		t.Errorf("the check reports %+v", tree)
	}
	must(t, n.Tree().RemovePermanently(t.Context(), "/collected.txt", false))
	collect()

	got := map[string]string{}
	must(t, n.Tree().Walk(t.Context(), "/", func(info node.FileInfo) error {
		name := info.Path
		if original, ok := node.ConflictOf(name); ok {
			name = original + " (conflict)"
		}
		if info.Kind == node.KindFile {
			got[name] = textAt(t, n.Tree(), info.Path)
		}
		return nil
	}))
	for name, want := range map[string]string{"/draft/new.txt": "new file\n", "/gone/sub/a.txt": "deep\n", "/draft/plan.txt (conflict)": "edited\n"} {
		if got[name] != want {
			t.Errorf("%s holds %q, want %q", name, got[name], want)
		}
	}
	if len(got) != 6 || got["/unpinned.txt"] == "" {
		t.Errorf("the tree has %q", slices.Sorted(maps.Keys(got)))
	}
	if _, err := n.Tree().Stat(t.Context(), "/draft/plan.txt"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the moved file is back: %v", err)
	}

	again, err := n.Check(t.Context(), 0, nil)
	must(t, err)
	if tree := again.Tree; len(tree.Folders)+len(tree.Recovered)+len(tree.Repinned)+len(tree.Missing)+len(again.Lost) > 0 || tree.Error != "" {
		t.Errorf("a second check reports %+v and %+v", tree, again.Lost)
	}
}

// textAt returns the content of a file, or "" if it does not exist.
func textAt(t *testing.T, tree *node.Tree, name string) string {
	t.Helper()
	text, err := fs.ReadFile(tree.FS(t.Context()), strings.TrimPrefix(name, "/"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("reading %s: %v", name, err)
	}
	return string(text)
}
