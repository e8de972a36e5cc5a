package storage

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/meshnode/meshnode/internal/core/data/dag/dagtest"
	"github.com/meshnode/meshnode/protocol"
)

// inPlace is a file that a hold reads in place.
type inPlace struct {
	*Hold
	path string
	root protocol.CID
}

// threeLeaves ends with a leaf that is small enough for the database.
var threeLeaves = dagtest.Noise(1, 2*ChunkSize+7)

func importInPlace(t *testing.T, s *Store) inPlace {
	t.Helper()
	in := inPlace{Hold: s.Hold(), path: filepath.Join(t.TempDir(), "input")}
	t.Cleanup(in.Release)
	ok(t, os.WriteFile(in.path, threeLeaves, 0o600))
	imported, err := ImportInPlace(t.Context(), in.Hold, in.Hold, in.path, nil)
	ok(t, err)
	in.root = imported.Root
	return in
}

// readsBack returns nil if the file under root is threeLeaves.
func readsBack(ctx context.Context, g Getter, root protocol.CID) error {
	f, err := NewFile(ctx, g, root)
	if err != nil {
		return err
	}
	got, err := io.ReadAll(f)
	if !bytes.HasPrefix(threeLeaves, got) || err == nil && len(got) != len(threeLeaves) {
		return errors.New("wrong bytes were returned")
	}
	return err
}

func writeAt(path string, offset int64) error {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteAt([]byte("other bytes"), offset)
	return errors.Join(err, f.Close())
}

var edits = []struct {
	name    string
	do      func(path string) error
	changes bool
}{
	{"append", func(p string) error { return writeAt(p, int64(len(threeLeaves))) }, false},
	{"rename", func(p string) error { return os.Rename(p, p+".1") }, false},
	{"remove", os.Remove, false},
	{"replace", func(p string) error { return ReplaceFile(p, []byte("new"), false) }, false},
	{"overwrite", func(p string) error { return writeAt(p, ChunkSize+5) }, true},
	{"truncate", func(p string) error { return os.Truncate(p, 2*ChunkSize) }, true},
}

func TestEditsOfAFileInPlace(t *testing.T) {
	uses := map[string]func(context.Context, *Store, inPlace) error{
		"get":       func(ctx context.Context, s *Store, in inPlace) error { return readsBack(ctx, s, in.root) },
		"unchecked": func(ctx context.Context, s *Store, in inPlace) error { return readsBack(ctx, s.Unchecked(), in.root) },
		"snapshot":  func(ctx context.Context, _ *Store, in inPlace) error { return in.Snapshot(ctx) },
	}
	for _, edit := range edits {
		for name, use := range uses {
			t.Run(edit.name+"/"+name, func(t *testing.T) {
				s := open(t, t.TempDir())
				in := importInPlace(t, s)
				ok(t, edit.do(in.path))
				err := use(t.Context(), s, in)
				if !edit.changes {
					ok(t, errors.Join(err, in.Err()))
					return
				}
				if !errors.Is(err, ErrChanged) || !errors.Is(in.Err(), ErrChanged) || !strings.Contains(in.Err().Error(), in.path) {
					t.Fatalf("got %v, and the hold reports %v", err, in.Err())
				}
				<-in.Changed()
			})
		}
	}
}

func TestEditsDuringAnImportInPlace(t *testing.T) {
	want := newMemory().add(t, threeLeaves)
	for _, edit := range edits {
		t.Run(edit.name, func(t *testing.T) {
			h, path := open(t, t.TempDir()).Hold(), filepath.Join(t.TempDir(), "input")
			ok(t, os.WriteFile(path, threeLeaves, 0o600))
			var editErr error
			got, err := ImportInPlace(t.Context(), h, h, path, func(done int64) {
				if done == int64(len(threeLeaves)) {
					editErr = edit.do(path)
				}
			})
			ok(t, editErr)
			if edit.changes != errors.Is(err, ErrChanged) || !edit.changes && got.Root != want {
				t.Fatalf("got %s, %v; the file was %s", got.Root, err, want)
			}
		})
	}
}

func TestReferenceIsNoCopy(t *testing.T) {
	s, ctx := open(t, t.TempDir()), t.Context()
	in := importInPlace(t, s)
	ok(t, readsBack(ctx, s, in.root)) // fills the caches
	blocks, _ := s.Stats()
	equal(t, "stored blocks", blocks, 1)
	equal(t, "readable", is(t, s.Readable, in.root), true)
	equal(t, "complete", is(t, s.Complete, in.root), false)
	equal(t, "has a leaf", is(t, s.Has, raw(threeLeaves[:ChunkSize])), false)
	in.Release()
	equal(t, "readable after Release", is(t, s.Readable, in.root), false)
	if err := in.Snapshot(ctx); err == nil {
		t.Error("a snapshot succeeded after Release")
	}

	in = importInPlace(t, s)
	_, err := Import(ctx, s, in.path, nil)
	ok(t, err)
	in.Release()
	ok(t, readsBack(ctx, s, in.root))
}

func TestSnapshotBesideReaders(t *testing.T) {
	s, ctx := open(t, t.TempDir()), t.Context()
	in := importInPlace(t, s)
	var wg sync.WaitGroup
	for range 4 {
		wg.Go(func() {
			if err := errors.Join(readsBack(ctx, s, in.root), in.Snapshot(ctx), readsBack(ctx, s, in.root)); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	ok(t, os.Truncate(in.path, 0))
	_, err := s.Collect(ctx, Kept{}, CollectOptions{All: true})
	ok(t, errors.Join(err, readsBack(ctx, s, in.root), in.Snapshot(ctx), in.Err()))
	equal(t, "references", s.refs.Len(), 0)
}

func TestTwoHoldsReferToOneLeaf(t *testing.T) {
	s := open(t, t.TempDir())
	changed, released, intact := importInPlace(t, s), importInPlace(t, s), importInPlace(t, s)
	ok(t, os.Truncate(changed.path, 0))
	released.Release()
	ok(t, errors.Join(readsBack(t.Context(), s, intact.root), released.Err(), intact.Err()))
	equal(t, "the change is reported", errors.Is(changed.Err(), ErrChanged), true)
}

func TestFilesBeyondTheLimitAreStored(t *testing.T) {
	s := open(t, t.TempDir())
	other := s.Hold()
	for range maxInPlaceFiles {
		f, err := os.Open(os.DevNull)
		ok(t, err)
		other.files.Adopt(f, maxInPlaceFiles)
	}
	in := importInPlace(t, s)
	ok(t, os.Truncate(in.path, 0))
	ok(t, readsBack(t.Context(), s, in.root))
}

func TestInputsLeaveDescriptorsForOtherWork(t *testing.T) {
	const descriptors = 256
	equal(t, "files in place", shareOf(maxInPlaceFiles, descriptors), descriptors/8)
	equal(t, "with scratch files", shareOf(maxOpenFiles, descriptors), descriptors/4)
	equal(t, "without a limit", shareOf(maxOpenFiles, math.MaxUint64), maxOpenFiles)
}

func TestImportInPlaceHasTheSameCIDs(t *testing.T) {
	dir := t.TempDir()
	for i, size := range []int{0, 10, ChunkSize, ChunkSize + 1, 2 * ChunkSize} {
		ok(t, os.WriteFile(filepath.Join(dir, fmt.Sprint(i)), make([]byte, size), 0o600))
	}
	want, err := Import(t.Context(), newMemory(), dir, nil)
	ok(t, err)
	s := open(t, t.TempDir())
	h := s.Hold()
	got, err := ImportInPlace(t.Context(), h, h, dir, nil)
	ok(t, err)
	equal(t, "the import", got, want)
	ok(t, Walk(t.Context(), s, got.Root, func(protocol.CID, []byte) error { return nil }))
}
