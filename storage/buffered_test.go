package storage

import (
	"bytes"
	"errors"
	"os"
	"testing"

	"github.com/meshnode/meshnode/protocol"
)

// readSecondLeaf returns the buffer into which it has read the second leaf of a file.
func readSecondLeaf(t *testing.T, s *Store, root protocol.CID) (buf []byte, err error) {
	t.Helper()
	f, err := NewFile(t.Context(), s, root)
	ok(t, err)
	buf = make([]byte, ChunkSize)
	_, _, err = f.ReadLeaves(buf, ChunkSize+1, ChunkSize+2)
	return buf, err
}

var secondLeaf = threeLeaves[ChunkSize : 2*ChunkSize]

func TestGetIntoLeavesDamageToRepair(t *testing.T) {
	for name, damage := range map[string]func(path string) error{
		"overwritten": func(path string) error { return writeAt(path, 1000) },
		"truncated":   func(path string) error { return os.Truncate(path, ChunkSize/2) },
		"deleted":     os.Remove,
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			s := open(t, dir)
			root, _, err := Write(t.Context(), s, bytes.NewReader(threeLeaves))
			ok(t, err)
			buf := make([]byte, ChunkSize)
			equal(t, "a read of the intact block", s.GetInto(t.Context(), raw(secondLeaf), buf), true)
			equal(t, "its content is right", bytes.Equal(buf, secondLeaf), true)
			equal(t, "a read with the wrong size", s.GetInto(t.Context(), raw(secondLeaf), buf[1:]), false)

			ok(t, damage(blockFile(t, dir, raw(secondLeaf))))
			buf, err = readSecondLeaf(t, s, root)
			if !errors.Is(err, ErrNotFound) {
				t.Fatalf("got %v, want ErrNotFound", err)
			}
			equal(t, "the buffer is blank", bytes.Count(buf, []byte{0}), len(buf))
			wantLosses(t, s, raw(secondLeaf))
		})
	}
}

func TestGetIntoShowsNothingOfAChangedFile(t *testing.T) {
	s := open(t, t.TempDir())
	in := importInPlace(t, s)
	buf := make([]byte, ChunkSize)
	equal(t, "a read in place", s.GetInto(t.Context(), raw(secondLeaf), buf), true)
	equal(t, "its content is right", bytes.Equal(buf, secondLeaf), true)

	ok(t, writeAt(in.path, ChunkSize+1000))
	buf, err := readSecondLeaf(t, s, in.root)
	if !errors.Is(err, ErrChanged) || !errors.Is(in.Err(), ErrChanged) {
		t.Fatalf("the read has %v and the hold has %v, want ErrChanged", err, in.Err())
	}
	equal(t, "the buffer is blank", bytes.Count(buf, []byte{0}), len(buf))
}
