package unixfs

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/internal/core/data/dag/dagtest"
	_ "github.com/meshnode/meshnode/internal/testkit/needs/needstest"
	"github.com/meshnode/meshnode/protocol"
)

// memory adds test conveniences to an in-memory block store.
type memory struct{ *dagtest.Memory }

func newMemory() *memory { return &memory{dagtest.NewMemory()} }

// add stores data as a file.
func (m *memory) add(t testing.TB, data []byte) protocol.CID {
	t.Helper()
	c, size, err := Write(t.Context(), m, bytes.NewReader(data))
	ok(t, err)
	if size != int64(len(data)) {
		t.Fatalf("wrote %d bytes, want %d", size, len(data))
	}
	return c
}

// node stores a node as it is.
func (m *memory) node(t testing.TB, n *Node) protocol.CID {
	t.Helper()
	l, err := PutNode(t.Context(), m, n)
	ok(t, err)
	return l.CID
}

// directory stores files by name and returns the root.
func (m *memory) directory(t testing.TB, files map[string][]byte) protocol.CID {
	t.Helper()
	var links []dag.Link
	for name, data := range files {
		links = append(links, dag.Link{CID: m.add(t, data), Name: name, Total: uint64(len(data))})
	}
	dir, err := PutDirectory(t.Context(), m, links)
	ok(t, err)
	return dir.CID
}

// chunked stores data as a file of small leaves, so that records cross blocks.
func chunked(t testing.TB, m *memory, data []byte, size int) protocol.CID {
	t.Helper()
	var pieces []Subtree
	for len(data) > 0 {
		n := min(size, len(data))
		leaf, err := PutLeaf(t.Context(), m, data[:n])
		ok(t, err)
		pieces, data = append(pieces, leaf), data[n:]
	}
	file, err := Balance(t.Context(), m, pieces)
	ok(t, err)
	return file.Link.CID
}

// write creates files in a directory, keyed by path.
func write(t testing.TB, dir string, files map[string]string) {
	t.Helper()
	for name, text := range files {
		path := filepath.Join(dir, name)
		ok(t, os.MkdirAll(filepath.Dir(path), 0o755))
		ok(t, os.WriteFile(path, []byte(text), 0o644))
	}
}

func raw(data []byte) protocol.CID { return protocol.NewCID(protocol.CodecRaw, data) }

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

func parse(t testing.TB, text string) protocol.CID {
	t.Helper()
	c, err := protocol.ParseCID(text)
	ok(t, err)
	return c
}
