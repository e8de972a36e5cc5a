package storage

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/core/data/dag/dagtest"
)

// TestHoleInTheLog erases a part of the write-ahead log that a later record claims was synced, as a
// power failure may.
func TestHoleInTheLog(t *testing.T) {
	d, c := t.TempDir(), filepath.Join(t.TempDir(), "copy")
	first, err := Open(d)
	ok(t, err)
	ok(t, first.Close())
	s := open(t, d)
	for i := range 200 {
		ok(t, s.PutMeta(fmt.Sprint(i), dagtest.Noise(uint64(i), 1024)))
	}
	ok(t, os.CopyFS(c, os.DirFS(d)))
	logs, _ := filepath.Glob(filepath.Join(c, "meta", "*.log"))
	f, err := os.OpenFile(logs[len(logs)-1], os.O_WRONLY, 0)
	ok(t, err)
	_, err = f.WriteAt(make([]byte, 4096), 65536)
	ok(t, err)
	s = open(t, c)
	for i := range 50 { // the records before the hole
		_, err := s.GetMeta(fmt.Sprint(i))
		ok(t, err)
	}
	if m := s.Mended(); len(m) != 1 || m[0].Bytes < 100<<10 {
		t.Errorf("the store reports repairing %v", m)
	} else if _, err := os.Stat(m[0].Aside); err != nil {
		t.Error(err)
	}
	ok(t, s.PutMeta("later", nil))
	s = reopen(t, s, func(*Store) error { return nil })
	equal(t, "repaired again", len(s.Mended()), 0)
}

// TestTornBlocksAreMissed simulates a power failure that keeps the lengths of files but not their
// content.
func TestTornBlocksAreMissed(t *testing.T) {
	d, c := t.TempDir(), filepath.Join(t.TempDir(), "copy")
	s := open(t, d)
	old := rawBlock(t, s, 1, 10_000)
	s.syncAll()
	then := time.Now().Add(-time.Hour)
	ok(t, os.Chtimes(blockFile(t, d, old), then, then))
	young := rawBlock(t, s, 2, 10_000)
	ok(t, os.CopyFS(c, os.DirFS(d)))
	ok(t, os.WriteFile(blockFile(t, c, young), make([]byte, 10_000), 0o600))
	s = open(t, c)
	wantBlocks(t, s, old)
	checkStore(t, s)
}

// TestNewStoreIsDoubted does the same before the store's first sync.
func TestNewStoreIsDoubted(t *testing.T) {
	d, c := t.TempDir(), filepath.Join(t.TempDir(), "copy")
	s := open(t, d)
	young := rawBlock(t, s, 1, 10_000)
	ok(t, os.CopyFS(c, os.DirFS(d)))
	synced, err := os.Stat(filepath.Join(d, syncedFile))
	ok(t, err)
	ok(t, os.Chtimes(filepath.Join(c, syncedFile), synced.ModTime(), synced.ModTime()))
	ok(t, os.WriteFile(blockFile(t, c, young), make([]byte, 10_000), 0o600))
	cut := open(t, c)
	whole, err := cut.Complete(t.Context(), young)
	ok(t, err)
	equal(t, "complete without its bytes", whole, false)
	equal(t, "doubted when it was made", s.Doubted(), false)
	equal(t, "doubted after the cut", cut.Doubted(), true)
}

// TestLayoutWithoutBytes simulates a power failure right after the first start.
func TestLayoutWithoutBytes(t *testing.T) {
	s := open(t, t.TempDir())
	block := rawBlock(t, s, 1, 10_000)
	s = reopen(t, s, func(s *Store) error { return os.Truncate(filepath.Join(s.dir, "blocks", "SHARDING"), 0) })
	wantBlocks(t, s, block)
}

// TestMarkWithoutBlocks simulates a power failure that keeps a completeness mark but loses the
// blocks.
func TestMarkWithoutBlocks(t *testing.T) {
	d, c := t.TempDir(), filepath.Join(t.TempDir(), "copy")
	s := open(t, d)
	root, _, err := Write(t.Context(), s, bytes.NewReader(dagtest.Noise(1, 3*ChunkSize)))
	ok(t, err)
	_, err = s.Complete(t.Context(), root)
	ok(t, err)
	ok(t, os.CopyFS(c, os.DirFS(d)))
	blocks, _ := filepath.Glob(filepath.Join(c, "blocks", "*", "*.data"))
	for _, b := range blocks {
		ok(t, os.Remove(b))
	}
	whole, err := open(t, c).Complete(t.Context(), root)
	ok(t, err)
	equal(t, "complete without blocks", whole, false)
}
