package treefs_test

import (
	"slices"
	"testing"

	"github.com/meshnode/meshnode/internal/feature/tree/treefs"
	"github.com/meshnode/meshnode/internal/feature/tree/treefs/treefstest"
)

func TestFlushesOfOneOpenAreOneSave(t *testing.T) {
	tree := treefstest.New(t)
	f := newFS(t, tree, treefs.Options{})
	appendLines := func(h *treefs.Handle, want string, lines ...string) {
		for _, line := range lines {
			write(t, h, line, treefs.AtEnd)
			if err := h.Flush(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		if got := tree.Content("/f"); got != want {
			t.Errorf("other nodes see %q, want %q", got, want)
		}
	}
	put(t, f, "/f", "1")

	// The first flush changes nothing, so the second one replaces the version from before the save.
	first := open(t, f, "/f", newFile)
	appendLines(first, "12345", "1", "2", "3", "4", "5")
	// The kernel may report the last close after the next open.
	second := open(t, f, "/f", newFile)
	closeHandle(t, open(t, f, "/f", 0))
	appendLines(second, "abc", "a", "b", "c")
	closeHandle(t, first)
	closeHandle(t, second)

	entries, err := tree.Trash(t.Context(), "/f")
	var sizes []int64
	for _, e := range entries {
		sizes = append(sizes, e.Bytes)
	}
	if want := []int64{5, 1}; err != nil || !slices.Equal(sizes, want) {
		t.Errorf("the trash has versions of %v bytes, %v; want %v", sizes, err, want)
	}
}
