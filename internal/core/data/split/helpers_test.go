package split

import (
	"bytes"
	"testing"

	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/internal/core/data/dag/dagtest"
	"github.com/meshnode/meshnode/internal/core/data/unixfs"
	_ "github.com/meshnode/meshnode/internal/testkit/needs/needstest"
	"github.com/meshnode/meshnode/protocol"
)

// memory adds test conveniences to an in-memory block store.
type memory struct{ *dagtest.Memory }

func newMemory() *memory { return &memory{dagtest.NewMemory()} }

// add stores data as a file.
func (m *memory) add(t testing.TB, data []byte) protocol.CID {
	t.Helper()
	c, size, err := unixfs.Write(t.Context(), m, bytes.NewReader(data))
	ok(t, err)
	if size != int64(len(data)) {
		t.Fatalf("wrote %d bytes, want %d", size, len(data))
	}
	return c
}

// directory stores files by name and returns the root.
func (m *memory) directory(t testing.TB, files map[string][]byte) protocol.CID {
	t.Helper()
	var links []dag.Link
	for name, data := range files {
		links = append(links, dag.Link{CID: m.add(t, data), Name: name, Total: uint64(len(data))})
	}
	dir, err := unixfs.PutDirectory(t.Context(), m, links)
	ok(t, err)
	return dir.CID
}

// chunked stores data as a file of small leaves, so that records cross blocks.
func chunked(t testing.TB, m *memory, data []byte, size int) protocol.CID {
	t.Helper()
	var pieces []unixfs.Subtree
	for len(data) > 0 {
		n := min(size, len(data))
		leaf, err := unixfs.PutLeaf(t.Context(), m, data[:n])
		ok(t, err)
		pieces, data = append(pieces, leaf), data[n:]
	}
	file, err := unixfs.Balance(t.Context(), m, pieces)
	ok(t, err)
	return file.Link.CID
}

func ok(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func equal[T comparable](t testing.TB, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Fatalf("%s: got %v, want %v", what, got, want)
	}
}
