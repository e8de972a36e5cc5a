package storage

import (
	"encoding/binary"
	"errors"
	"path/filepath"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/atomicfs"

	"github.com/meshnode/meshnode/internal/core/data/dag/dagtest"
	"github.com/meshnode/meshnode/protocol"
)

// reopen applies change to a store, closes it and opens it again.
func reopen(t *testing.T, s *Store, change func(s *Store) error) *Store {
	t.Helper()
	ok(t, change(s))
	ok(t, s.Close())
	return open(t, s.dir)
}

// TestNothingIsCollectedBeforeItIsNamed simulates format 1 releases that create a store, run on it
// again later, and are killed.
func TestNothingIsCollectedBeforeItIsNamed(t *testing.T) {
	s := open(t, t.TempDir())
	if !s.Named() {
		t.Error("Named is false for a new store")
	}
	block := rawBlock(t, s, 1, 5000)
	counts := func(n uint64) func(*Store) error {
		return func(s *Store) error {
			return s.putInternal(witnessKey, binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, n), n))
		}
	}
	for name, old := range map[string]func(*Store) error{
		"the first": func(s *Store) error { return errors.Join(s.meta.deleteInternal(formatKey), counts(1)(s)) },
		"a later":   counts(2),
		"a killed":  func(s *Store) error { return s.meta.deleteInternal(witnessKey) },
	} {
		s = reopen(t, s, old)
		if s.Named() {
			t.Errorf("after %s release, Named is true", name)
		}
		if _, err := s.Collect(t.Context(), Kept{}, CollectOptions{All: true}); !errors.Is(err, ErrUnnamed) {
			t.Errorf("after %s release, a collection returns %v", name, err)
		}
		ok(t, s.SetNamed())
		if s = reopen(t, s, func(*Store) error { return nil }); !s.Named() {
			t.Errorf("what %s one left has a name, and that is forgotten", name)
		}
	}
	wantBlocks(t, s, block)
	collect(t, s, Kept{}, CollectOptions{All: true})
	wantBlocks(t, s)

	s = reopen(t, s, func(s *Store) error { // as the previous release wrote it
		b, err := s.meta.getInternal(formatKey)
		return errors.Join(err, s.putInternal(formatKey, append([]byte{format - 1}, b[1:]...)))
	})
	if b, err := s.meta.getInternal(formatKey); err != nil || b[0] != format || !s.Named() {
		t.Errorf("a store of the previous format becomes %v, %v", b, err)
	}
	ok(t, s.putInternal(formatKey, []byte{format + 1}))
	ok(t, s.Close())
	if _, err := Open(s.dir); !errors.Is(err, errNewer) {
		t.Errorf("a store of a later format opens: %v", err)
	}
}

func TestDatabaseOfNewerPebbleIsNotDamaged(t *testing.T) {
	s := open(t, t.TempDir())
	block := rawBlock(t, s, 1, 100)
	ok(t, s.Close())
	marker, written, err := atomicfs.LocateMarker(vfs.Default, filepath.Join(s.dir, metaDir), databaseMarker)
	ok(t, err)
	defer marker.Close()
	if written != "024" {
		t.Errorf("the database has format %s, which earlier releases cannot open", written)
	}

	ok(t, marker.Move((pebble.FormatNewest + 1).String()))
	if _, err := Open(s.dir); !errors.Is(err, errNewer) || errors.Is(err, ErrDamaged) {
		t.Errorf("Open returned %v, want only %v", err, errNewer)
	}
	if _, err := Rebuild(s.dir); !errors.Is(err, errNewer) {
		t.Errorf("Rebuild returned %v, want %v", err, errNewer)
	}

	ok(t, marker.Move(written))
	wantBlocks(t, open(t, s.dir), block)
}

// TestTops finds the files and directories of a store that also holds job data.
func TestTops(t *testing.T) {
	s := open(t, t.TempDir())
	dir := t.TempDir()
	write(t, dir, map[string]string{"folder/a": "some text", "folder/b": string(dagtest.Noise(1, 10_000))})
	directory, err := Import(t.Context(), s, filepath.Join(dir, "folder"), nil)
	ok(t, err)
	loose, written, half := rawBlock(t, s, 2, 5000), rawBlock(t, s, 3, 5000), rawBlock(t, s, 4, 5000)
	_, _, err = PutDoc(t.Context(), s, protocol.Shuffle{File: written})
	ok(t, err)
	putTree(t, s, "of a job", directory.Root, half)

	got, err := s.Tops(t.Context())
	ok(t, err)
	sameRoots(t, "tops", got.All, []protocol.CID{directory.Root, loose, written, half})
	if len(got.Shuffled) != 1 || !got.Shuffled[written] {
		t.Errorf("written for others: %v", got.Shuffled)
	}
}
