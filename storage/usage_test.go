package storage

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/core/data/dag/dagtest"
	"github.com/meshnode/meshnode/protocol"
)

// TestUseSparesCandidates tries each kind of use between two collections.
func TestUseSparesCandidates(t *testing.T) {
	for name, c := range map[string]struct {
		use  func(*testing.T, *Store, protocol.CID, protocol.CID) error
		left int64
	}{
		"nothing": {func(*testing.T, *Store, protocol.CID, protocol.CID) error { return nil }, 0},
		"put": {func(t *testing.T, s *Store, _, leaf protocol.CID) error {
			return s.Put(t.Context(), leaf, dagtest.Noise(1, 10_000))
		}, 1},
		"has": {func(t *testing.T, s *Store, _, leaf protocol.CID) error {
			_, err := s.Has(t.Context(), leaf)
			return err
		}, 1},
		"get": {func(t *testing.T, s *Store, _, leaf protocol.CID) error {
			_, err := s.Get(t.Context(), leaf)
			return err
		}, 1},
		"unchecked get": {func(t *testing.T, s *Store, _, leaf protocol.CID) error {
			_, err := s.Unchecked().Get(t.Context(), leaf)
			return err
		}, 1},
		"complete": {func(t *testing.T, s *Store, root, _ protocol.CID) error {
			_, err := s.Complete(t.Context(), root)
			return err
		}, 3},
		"get of a root": {func(t *testing.T, s *Store, root, _ protocol.CID) error {
			_, err := s.Get(t.Context(), root)
			return err
		}, 1},
		"put of a block above": {func(t *testing.T, s *Store, root, _ protocol.CID) error {
			putTree(t, s, "above", root)
			return nil
		}, 4},
		"roots": {func(t *testing.T, s *Store, _, _ protocol.CID) error {
			_, err := s.Roots(t.Context(), none)
			return err
		}, 0},
		"scrub": {func(t *testing.T, s *Store, _, _ protocol.CID) error {
			_, err := s.Scrub(t.Context(), ScrubOptions{}, nil)
			return err
		}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			s := open(t, t.TempDir())
			low := rawBlock(t, s, 1, 10_000)
			root := putTree(t, s, "root", low, rawBlock(t, s, 2, 10))
			collect(t, s, Kept{}, soon)
			ok(t, c.use(t, s, root, low))
			collect(t, s, Kept{}, soon)
			blocks, _ := s.Stats()
			equal(t, "blocks left", blocks, c.left)
			collect(t, s, Kept{}, soon) // one use does not protect a block forever
			collect(t, s, Kept{}, soon)
			blocks, _ = s.Stats()
			equal(t, "blocks left at last", blocks, 0)
		})
	}
}

func TestHoldKeepsUntilItsRelease(t *testing.T) {
	s := open(t, t.TempDir())
	old := rawBlock(t, s, 1, 100)
	collect(t, s, Kept{}, soon)
	h := s.Hold()
	defer h.Release()
	equal(t, "the old block", rawBlock(t, h, 1, 100), old)
	other := rawBlock(t, h, 2, 100)
	collect(t, s, Kept{}, CollectOptions{All: true})
	collect(t, s, Kept{}, soon)
	wantBlocks(t, s, old, other)
	root := putTree(t, h, "root", old, other)
	release := s.Guard([]protocol.CID{root})
	h.Release()
	h.Release()
	collect(t, s, Kept{}, CollectOptions{All: true})
	wantBlocks(t, s, old, other, root)
	release()
	release()
	collect(t, s, Kept{}, CollectOptions{All: true})
	wantBlocks(t, s)
}

// TestBarrier pauses a collection before it deletes anything, references or uses its candidates,
// and resumes it.
func TestBarrier(t *testing.T) {
	for _, picked := range []bool{false, true} {
		t.Run(fmt.Sprintf("picked %v", picked), func(t *testing.T) { testBarrier(t, picked) })
	}
}

func testBarrier(t *testing.T, picked bool) {
	later := time.Now().Add(time.Hour)
	for name, c := range map[string]struct {
		use  func(*testing.T, *Store, protocol.CID)
		left int64 // of four blocks
	}{
		"nothing": {func(*testing.T, *Store, protocol.CID) {}, 0},
		"guard":   {func(_ *testing.T, s *Store, root protocol.CID) { s.Guard([]protocol.CID{root}) }, 3},
		"lease": {func(t *testing.T, s *Store, root protocol.CID) {
			ok(t, s.Lease("x", []protocol.CID{root}, nil, later))
		}, 3},
		"lease alone": {func(t *testing.T, s *Store, root protocol.CID) {
			ok(t, s.Lease("x", nil, []protocol.CID{root}, later))
		}, 1},
		"complete": {func(t *testing.T, s *Store, root protocol.CID) {
			whole, err := s.Complete(t.Context(), root)
			ok(t, err)
			equal(t, "complete", whole, true)
		}, 3},
		"put above": {func(t *testing.T, s *Store, root protocol.CID) { putTree(t, s, "above", root) }, 4},
		"guard of one that comes later": {func(t *testing.T, s *Store, root protocol.CID) {
			data, err := s.get(t.Context(), root)
			ok(t, err)
			ok(t, s.Delete(t.Context(), root))
			s.Guard([]protocol.CID{root})
			ok(t, s.Put(t.Context(), root, data))
		}, 3},
		"put alone": {func(t *testing.T, s *Store, _ protocol.CID) { rawBlock(t, s, 7, 100) }, 1},
		"released hold": {func(t *testing.T, s *Store, _ protocol.CID) {
			h := s.Hold()
			rawBlock(t, h, 1, 10_000)
			rawBlock(t, h, 3, 10)
			h.Release()
		}, 2},
	} {
		t.Run(name, func(t *testing.T) {
			s := open(t, t.TempDir())
			root := putTree(t, s, "root", rawBlock(t, s, 1, 10_000), rawBlock(t, s, 2, 10))
			rawBlock(t, s, 3, 10)
			r := collection{store: s, usage: s.usage, options: CollectOptions{All: true}}
			r.begin()
			ok(t, s.raw.eachBlock(t.Context(), func(c protocol.CID) error { r.index.add(c); return nil }))
			r.index.done()
			if picked { // all four are due and wait for the next batch
				ok(t, s.raw.eachBlock(t.Context(), func(c protocol.CID) error { return r.consider(t.Context(), c) }))
			}
			c.use(t, s, root)
			ok(t, r.sweep(t.Context()))
			r.usage.end(true)
			checkStore(t, s)
			blocks, _ := s.Stats()
			equal(t, "blocks left", blocks, c.left)
		})
	}
}

// TestClaimedBlocksAreWaitedFor writes and requests blocks while they are being deleted.
func TestClaimedBlocksAreWaitedFor(t *testing.T) {
	for _, put := range []bool{false, true} {
		t.Run(fmt.Sprintf("put %v", put), func(t *testing.T) { testClaimed(t, put) })
	}
}

func testClaimed(t *testing.T, put bool) {
	s := open(t, t.TempDir())
	c := rawBlock(t, s, 1, 100)
	s.usage.begin()
	_, _, err := s.usage.claim([]protocol.CID{c}, func(digest) bool { return false })
	ok(t, err)
	var group sync.WaitGroup
	group.Go(func() {
		if !put {
			here, err := s.Has(context.Background(), c)
			if err != nil || here {
				t.Errorf("a block that is being removed is here: %v, %v", here, err)
			}
		}
		if err := s.Put(context.Background(), c, dagtest.Noise(1, 100)); err != nil {
			t.Error(err)
		}
	})
	for touched := false; !touched; time.Sleep(time.Millisecond) {
		s.usage.mu.Lock()
		_, touched = s.usage.touched[digestOf(c)]
		s.usage.mu.Unlock()
	}
	_, gone, err := s.drop(t.Context(), c, nil)
	ok(t, err)
	equal(t, "gone", gone, true)
	s.usage.unclaim()
	group.Wait()
	s.usage.end(true)
	wantBlocks(t, s, c)
	checkStore(t, s)
}

func importAndRead(t *testing.T, s *Store, path string, lease bool) {
	h := s.Hold()
	defer h.Release()
	added, err := Import(context.Background(), h, path, nil)
	if err != nil {
		t.Error(err)
		return
	}
	if lease {
		if err := s.Lease(path, []protocol.CID{added.Root}, nil, time.Now().Add(time.Hour)); err != nil {
			t.Error(err)
		}
		defer s.Unlease(path)
	} else {
		defer s.Guard([]protocol.CID{added.Root})()
	}
	h.Release()
	for range 3 {
		whole, err := s.Complete(context.Background(), added.Root)
		if err != nil || !whole {
			t.Errorf("complete: %v, %v", whole, err)
		}
		if err := Walk(context.Background(), s, added.Root, func(protocol.CID, []byte) error { return nil }); err != nil {
			t.Error(err)
		}
	}
}
