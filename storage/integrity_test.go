package storage

import (
	"encoding/binary"
	"errors"
	"os"
	"slices"
	"testing"

	"github.com/meshnode/meshnode/internal/core/data/dag/dagtest"
	"github.com/meshnode/meshnode/protocol"
)

const leafSize = 100_000

var damages = map[string]func(t *testing.T, path string){
	"flipped":   func(t *testing.T, path string) { flip(t, path, 7) },
	"truncated": func(t *testing.T, path string) { ok(t, os.Truncate(path, 10)) },
	"deleted":   func(t *testing.T, path string) { ok(t, os.Remove(path)) },
}

func wantComplete(t *testing.T, s *Store, root protocol.CID, want bool) {
	t.Helper()
	complete, err := s.Complete(t.Context(), root)
	ok(t, err)
	equal(t, "complete", complete, want)
}

func wantLosses(t *testing.T, s *Store, want ...protocol.CID) {
	t.Helper()
	if got := s.Integrity().Lost(); !slices.Equal(got, want) {
		t.Fatalf("the losses are %v, want %v", got, want)
	}
}

// TestReadsRecordLosses also checks that a loss outlasts a restart, and ends when the block is written.
func TestReadsRecordLosses(t *testing.T) {
	reads := map[string]func(t *testing.T, s *Store, root, leaf protocol.CID){
		"get": func(t *testing.T, s *Store, _, leaf protocol.CID) {
			if _, err := s.Get(t.Context(), leaf); !errors.Is(err, ErrNotFound) {
				t.Fatalf("got %v", err)
			}
		},
		"serve": func(t *testing.T, s *Store, _, leaf protocol.CID) {
			if data, err := s.Unchecked().Get(t.Context(), leaf); err == nil && len(data) == leafSize {
				_, _ = s.Get(t.Context(), leaf) // the recipient finds a wrong hash, and asks again
			}
		},
		"verify": func(t *testing.T, s *Store, _, leaf protocol.CID) {
			intact, err := s.Integrity().Verify(t.Context(), leaf)
			ok(t, err)
			equal(t, "intact", intact, false)
		},
		"verify the DAG": func(t *testing.T, s *Store, root, _ protocol.CID) { ok(t, s.Integrity().VerifyDAG(t.Context(), root)) },
		"scrub":          func(t *testing.T, s *Store, _, _ protocol.CID) { scrub(t, s) },
	}
	dir := t.TempDir()
	s := open(t, dir)
	leaf := rawBlock(t, s, 1, leafSize)
	root := putTree(t, s, "root", leaf, rawBlock(t, s, 2, leafSize))
	for kind, damage := range damages {
		for name, read := range reads {
			t.Log(kind, name)
			wantComplete(t, s, root, true)
			damage(t, blockFile(t, dir, leaf))
			s.readCache.Clear()
			read(t, s, root, leaf)
			wantLosses(t, s, leaf)
			wantComplete(t, s, root, false)
			if name == "get" {
				ok(t, s.Close())
				s = open(t, dir)
				wantLosses(t, s, leaf)
			}
			rawBlock(t, s, 1, leafSize)
			wantLosses(t, s)
		}
	}
}

func TestBatchEndsLoss(t *testing.T) {
	s, data := open(t, t.TempDir()), []byte("small")
	c := protocol.NewCID(protocol.CodecRaw, data)
	s.integrity.lost.Add(c)
	ok(t, s.PutBlocks(t.Context(), []Block{{c, data}}))
	wantLosses(t, s)
}

func TestWriteReplacesDamagedBlock(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir)
	data := dagtest.Noise(1, leafSize)
	c, err := s.Add(t.Context(), protocol.CodecRaw, data)
	ok(t, err)
	for kind, damage := range damages {
		damage(t, blockFile(t, dir, c))
		isNew, err := s.PutNew(t.Context(), c, data)
		ok(t, err)
		equal(t, kind+" and new", isNew, false)
		intact, err := s.Integrity().Verify(t.Context(), c)
		ok(t, err)
		equal(t, kind+" and intact", intact, true)
		wantLosses(t, s)
	}
}

func TestOnlyVanishedFilesAreLost(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir)
	deleted, vanished := rawBlock(t, s, 1, leafSize), rawBlock(t, s, 2, leafSize)
	ok(t, s.Delete(t.Context(), deleted))

	// An earlier release records no files, and saves only the counts.
	ok(t, s.raw.clearRecords())
	ok(t, s.putInternal(countsKey, binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, 1), leafSize)))
	s.Doubt()
	ok(t, s.Close())
	s = open(t, dir)
	equal(t, "doubted", s.Doubted(), false)

	ok(t, os.Remove(blockFile(t, dir, vanished)))
	for _, c := range []protocol.CID{deleted, vanished, protocol.NewCID(protocol.CodecRaw, []byte("never here"))} {
		here, err := s.Has(t.Context(), c)
		ok(t, err)
		equal(t, "here", here, false)
	}
	wantLosses(t, s, vanished)
	blocks, bytes := s.Stats()
	equal(t, "blocks and bytes", [2]int64{blocks, bytes}, [2]int64{})
	ok(t, s.Integrity().Forget(vanished))
	wantLosses(t, s)
}
