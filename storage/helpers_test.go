package storage

import (
	"bytes"
	"testing"

	"github.com/meshnode/meshnode/internal/core/data/dag/dagtest"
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
