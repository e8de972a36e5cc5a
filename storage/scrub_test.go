package storage

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/meshnode/meshnode/internal/core/data/dag/dagtest"
	"github.com/meshnode/meshnode/protocol"
)

func scrub(t *testing.T, s *Store) (Scrubbed, []protocol.CID) {
	t.Helper()
	var damaged []protocol.CID
	got, err := s.Scrub(t.Context(), ScrubOptions{BytesPerSecond: -1}, func(c protocol.CID) { damaged = append(damaged, c) })
	ok(t, err)
	return got, slices.Sorted(slices.Values(damaged))
}

func TestScrub(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir)
	var all []protocol.CID
	for i := range 6 {
		all = append(all, rawBlock(t, s, uint64(i), 100_000))
	}
	small := rawBlock(t, s, 7, 100)
	root := putTree(t, s, "root", append(all, small)...)
	whole, err := s.Complete(t.Context(), root)
	ok(t, err)
	equal(t, "complete", whole, true)
	_, err = s.Get(t.Context(), all[0]) // now it is cached too
	ok(t, err)

	flip(t, blockFile(t, dir, all[0]), 50_000)
	flip(t, blockFile(t, dir, all[1]), 0)
	ok(t, os.Truncate(blockFile(t, dir, all[2]), 99_999))
	ok(t, os.Truncate(blockFile(t, dir, all[3]), 0))
	ok(t, s.meta.Set(smallKey(small), dagtest.Noise(8, 100), pebble.Sync))
	stray := filepath.Join(filepath.Dir(blockFile(t, dir, all[4])), "stray.data")
	ok(t, os.WriteFile(stray, []byte("no block"), 0o600))

	got, damaged := scrub(t, s)
	want := slices.Sorted(slices.Values(append(slices.Clone(all[:4]), small)))
	equal(t, "damaged", fmt.Sprint(damaged), fmt.Sprint(want))
	size, err := s.raw.size(t.Context(), root)
	ok(t, err)
	equal(t, "scrubbed", got, Scrubbed{Blocks: 8, Bytes: 5*100_000 - 1 + 100 + int64(size), Damaged: 5, Others: 1})
	wantBlocks(t, s, all[4], all[5], root)
	if _, err := s.Get(t.Context(), all[0]); !errors.Is(err, ErrNotFound) {
		t.Fatalf("got %v", err)
	}
	missing, err := s.Missing(t.Context(), root, 10)
	ok(t, err)
	equal(t, "missing", len(missing), 5)
	_, err = os.Stat(stray)
	ok(t, err)
	got, damaged = scrub(t, s)
	equal(t, "damaged once more", len(damaged), 0)
	equal(t, "read once more", got.Blocks, 3)
}

func flip(t *testing.T, path string, at int) {
	t.Helper()
	b, err := os.ReadFile(path)
	ok(t, err)
	b[at] ^= 16
	ok(t, os.WriteFile(path, b, 0o600))
}

// TestTruncatedBlockIsRewritten puts a block whose file is too short.
func TestTruncatedBlockIsRewritten(t *testing.T) {
	dir := t.TempDir()
	for _, length := range []int64{0, 5000} {
		s := open(t, dir)
		c := rawBlock(t, s, 1, 10_000)
		ok(t, s.Close())
		ok(t, os.Truncate(blockFile(t, dir, c), length))
		s = open(t, dir)
		s.counts.blocks.Store(0) // as after a crash
		s.account.Blocks.Store(0)
		ok(t, s.recoverUnclean())
		rawBlock(t, s, 1, 10_000)
		_, err := s.Get(t.Context(), c)
		ok(t, err)
		checkStore(t, s)
		ok(t, s.Close())
	}
}

func TestScrubCancellation(t *testing.T) {
	s := open(t, t.TempDir())
	rawBlock(t, s, 1, 100_000)
	rawBlock(t, s, 2, 100_000)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	cancelInPause := func(int64) { time.AfterFunc(10*time.Millisecond, cancel) }
	got, err := s.Scrub(ctx, ScrubOptions{BytesPerSecond: 1000, Progress: cancelInPause}, nil)
	if !errors.Is(err, context.Canceled) {
		t.Fatalf("got %v", err)
	}
	equal(t, "read", got.Blocks, 1)
}
