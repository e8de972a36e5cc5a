package extent

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"pgregory.net/rapid"

	_ "github.com/meshnode/meshnode/internal/testkit/needs/needstest"
	"github.com/meshnode/meshnode/protocol"
)

// blockAt is the offset of the block in the files of these tests. It is not at a page boundary.
const blockAt = 100

// sample returns a block of two and a half pages, and its extent.
func sample() ([]byte, Extent) {
	data := make([]byte, 5*pageSize/2)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data) // it does not fail
	return data, New(protocol.NewCID(protocol.CodecRaw, data), blockAt, data)
}

// create returns an open file that holds a block.
func create(t *testing.T, data []byte) *os.File {
	t.Helper()
	f, err := os.Create(filepath.Join(t.TempDir(), "input"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = f.Close() }) // the index may have closed it
	if _, err := f.WriteAt(data, blockAt); err != nil {
		t.Fatal(err)
	}
	return f
}

// TestReadsAreRightOrFail changes one byte. Exactly the reads that touch its page must fail, and the
// owner must learn of it.
func TestReadsAreRightOrFail(t *testing.T) {
	data, extent := sample()
	f := create(t, data)
	nearBoundary := rapid.Custom(func(t *rapid.T) int {
		at := rapid.IntRange(0, 5).Draw(t, "half pages")*pageSize/2 + rapid.IntRange(-2, 2).Draw(t, "bytes")
		return min(max(at, 0), len(data)-1)
	})
	rapid.Check(t, func(t *rapid.T) {
		a, b, changed := nearBoundary.Draw(t, "a"), nearBoundary.Draw(t, "b"), nearBoundary.Draw(t, "changed")
		first, last := min(a, b), max(a, b)
		set := func(value byte) {
			if _, err := f.WriteAt([]byte{value}, int64(blockAt+changed)); err != nil {
				t.Fatal(err)
			}
		}
		owner := new(Index).NewOwner()
		ref := Ref{owner.Adopt(f, 1), extent}
		if got, err := ref.Read(make([]byte, len(data)+1)); err != nil || !bytes.Equal(got, data) {
			t.Fatalf("the unchanged block has %d bytes: %v", len(got), err)
		}
		set(^data[changed])
		defer set(data[changed])

		got, err := io.ReadAll(ref.Section(first, last+1-first))
		touched := first/pageSize <= changed/pageSize && changed/pageSize <= last/pageSize
		if !bytes.HasPrefix(data[first:last+1], got) || !touched && len(got) != last+1-first {
			t.Fatalf("the section has %d wrong or too few bytes: %v", len(got), err)
		}
		if errors.Is(err, ErrChanged) != touched || !errors.Is(owner.Err(), err) {
			t.Fatalf("the section fails with %v, and its owner with %v", err, owner.Err())
		}
		if got, err := ref.Read(make([]byte, len(data))); got != nil || !errors.Is(err, ErrChanged) {
			t.Fatalf("the changed block has %d bytes: %v", len(got), err)
		}
	})
}

func TestOwnerLearnsOnlyOfChanges(t *testing.T) {
	data, extent := sample()
	for name, c := range map[string]struct {
		change func(*os.File) error
		want   error
	}{
		"appended":  {func(f *os.File) error { return f.Truncate(1 << 20) }, nil},
		"truncated": {func(f *os.File) error { return f.Truncate(int64(blockAt + len(data) - 1)) }, ErrChanged},
		"closed":    {(*os.File).Close, os.ErrClosed},
	} {
		owner, f := new(Index).NewOwner(), create(t, data)
		if err := c.change(f); err != nil {
			t.Fatal(err)
		}
		_, err := Ref{owner.Adopt(f, 1), extent}.Read(make([]byte, len(data)))
		notified := false
		select {
		case <-owner.Changed():
			notified = true
		default:
		}
		if !errors.Is(err, c.want) || notified != errors.Is(c.want, ErrChanged) {
			t.Errorf("%s: got %v, want %v; the owner was notified: %v", name, err, c.want, notified)
		}
	}
}

func TestIndex(t *testing.T) {
	data, shared := sample()
	own := New(protocol.NewCID(protocol.CodecRaw, data[:1]), blockAt, data[:1])
	var index Index
	first, second := index.NewOwner(), index.NewOwner()
	older, newer := first.Adopt(create(t, data), 2), second.Adopt(create(t, data), 2)
	older.Add(shared, own, shared)
	newer.Add(shared)
	if first.Adopt(create(t, data), 2) != nil {
		t.Error("a file beyond the limit was adopted")
	}
	if refs := index.Find(shared.CID); len(refs) != 2 || refs[0].File != older || index.Len() != 2 {
		t.Errorf("%d blocks, and %d references to the shared one; want one for each file, oldest first", index.Len(), len(refs))
	}
	if ref, _ := second.Find(shared.CID); ref.File != newer {
		t.Error("an owner did not find its own reference")
	}
	if _, found := second.Find(own.CID); found {
		t.Error("an owner found the block of another")
	}

	first.Close()
	first.Close()
	older.Add(own)
	if _, err := older.Stat(); !errors.Is(err, os.ErrClosed) {
		t.Errorf("the file of a closed owner is still open: %v", err)
	}
	if refs, open := first.Refs(); open || len(refs) > 0 || first.Adopt(create(t, data), 2) != nil {
		t.Error("a closed owner still has or accepts files")
	}
	refs, open := second.Refs()
	if !open || len(refs) != 1 || index.Len() != 1 {
		t.Fatalf("the other owner has %d references, and the index %d blocks", len(refs), index.Len())
	}
	if got, err := refs[0].Read(make([]byte, len(data))); !bytes.Equal(got, data) {
		t.Errorf("the other owner's block cannot be read: %v", err)
	}
}
