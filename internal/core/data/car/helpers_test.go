package car

import (
	"bytes"
	"testing"

	"github.com/meshnode/meshnode/internal/core/data/dag/dagtest"
	"github.com/meshnode/meshnode/internal/core/data/unixfs"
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

// node stores a node as it is.
func (m *memory) node(t testing.TB, n *unixfs.Node) protocol.CID {
	t.Helper()
	l, err := unixfs.PutNode(t.Context(), m, n)
	ok(t, err)
	return l.CID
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
