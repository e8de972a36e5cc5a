package unixfs

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/protocol"
)

func TestFilesComeInByteOrderOfPaths(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		m := newMemory()
		root, paths := drawDirectory(r, t, m, "", 3)
		slices.Sort(paths)
		var got []string
		ok(t, Files(t.Context(), m, root.CID, func(path string, _ protocol.CID, size int64) error {
			equal(t, path, size, 1)
			got = append(got, path)
			return nil
		}))
		if !slices.Equal(got, paths) {
			r.Fatalf("got %q, want %q", got, paths)
		}
	})
}

func drawDirectory(r *rapid.T, t *testing.T, m *memory, path string, depth int) (dag.Link, []string) {
	names := rapid.SliceOfNDistinct(rapid.StringMatching(`[a-c\-.0é]{1,3}`), 0, 5, rapid.ID[string]).Draw(r, "names")
	var links []dag.Link
	var paths []string
	for _, name := range names {
		if !validName(name) {
			continue
		}
		var link dag.Link
		if depth > 0 && rapid.Bool().Draw(r, "folder") {
			var below []string
			link, below = drawDirectory(r, t, m, path+name+"/", depth-1)
			paths = append(paths, below...)
		} else {
			leaf, err := PutLeaf(t.Context(), m, []byte("x"))
			ok(t, err)
			link = leaf.Link
			paths = append(paths, path+name)
		}
		link.Name = name
		links = append(links, link)
	}
	dir, err := PutDirectory(t.Context(), m, links)
	ok(t, err)
	return dir, paths
}

// TestDirectoryBombEnds lists a few blocks that span 100^20 files.
func TestDirectoryBombEnds(t *testing.T) {
	m := newMemory()
	leaf, err := PutLeaf(t.Context(), m, nil)
	ok(t, err)
	link := leaf.Link
	for range 20 {
		n := Node{Kind: KindDirectory}
		for i := range 100 {
			link.Name = fmt.Sprintf("%02d", i)
			n.Links = append(n.Links, link)
		}
		link.CID = m.node(t, &n)
	}
	visits := 0
	ok(t, dag.Walk(t.Context(), m, link.CID, func(protocol.CID, []byte) error { visits++; return nil }))
	equal(t, "distinct blocks", visits, 21)
	budget := 5000
	w := fileWalk{get: m, visit: func(string, protocol.CID, int64) error { return nil }, budget: budget}
	if err := w.walk(t.Context(), "", link, 0); !errors.Is(err, dag.ErrMalformed) {
		t.Fatalf("got %v", err)
	}
}
