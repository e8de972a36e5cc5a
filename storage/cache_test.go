package storage

import (
	"fmt"
	"testing"
)

// TestVerifiedCacheIsBounded overfills the cache, and verifies a block whose bytes have changed.
func smallBlocks(from, n int) []Block {
	var out []Block
	for i := range n {
		data := fmt.Appendf(nil, "result %0100d", from+i)
		out = append(out, Block{raw(data), data})
	}
	return out
}

func TestDeleteEvictsWriteCache(t *testing.T) {
	s, blocks := open(t, t.TempDir()), smallBlocks(0, 2)
	ok(t, s.PutBlocks(t.Context(), blocks))
	wantBlocks(t, s, blocks[0].CID, blocks[1].CID)
	ok(t, s.Delete(t.Context(), blocks[0].CID))
	here, err := s.Has(t.Context(), blocks[0].CID)
	ok(t, err)
	equal(t, "here after it was deleted", here, false)
	wantBlocks(t, s, blocks[1].CID)
}

// TestDatabaseHasRoomForItsCache writes until the memtables, which are charged to the cache, reach
// their full size. Blocks that are written again are then found in the database's files.
func TestDatabaseHasRoomForItsCache(t *testing.T) {
	const batches, each = 60, 1000
	s := open(t, t.TempDir())
	for i := range batches {
		ok(t, s.PutBlocks(t.Context(), smallBlocks(i*each, each)))
	}
	ok(t, pebbleOf(s.meta).Compact(t.Context(), []byte{0}, []byte{0xff}, false))
	ok(t, s.PutBlocks(t.Context(), smallBlocks(0, each)))
	count, _ := s.Stats()
	equal(t, "blocks", count, batches*each)
	before := pebbleOf(s.meta).Metrics().BlockCache.Misses
	for _, b := range smallBlocks(0, each) {
		_, err := s.Get(t.Context(), b.CID)
		ok(t, err)
	}
	if misses := pebbleOf(s.meta).Metrics().BlockCache.Misses - before; misses > each/2 {
		t.Errorf("%d blocks that were just looked for cost %d reads of the disk", each, misses)
	}
}
