package storage

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/meshnode/meshnode/internal/core/data/dag/dagtest"
	_ "github.com/meshnode/meshnode/internal/testkit/needs/needstest"
	"github.com/meshnode/meshnode/protocol"
)

// putTree stores a document that links to children, and returns its CID.
func putTree(t testing.TB, p Putter, name string, children ...protocol.CID) protocol.CID {
	t.Helper()
	c, err := AddBlock(t.Context(), p, protocol.CodecDagCBOR, protocol.Encode(linked{Name: name, Links: children}))
	ok(t, err)
	return c
}

type linked struct {
	_     struct{} `cbor:",toarray"`
	Name  string
	Links []protocol.CID
}

func rawBlock(t testing.TB, p Putter, seed uint64, size int) protocol.CID {
	t.Helper()
	c, err := AddBlock(t.Context(), p, protocol.CodecRaw, dagtest.Noise(seed, size))
	ok(t, err)
	return c
}

func collect(t testing.TB, s *Store, keep Kept, o CollectOptions) Collected {
	t.Helper()
	got, err := s.Collect(t.Context(), keep, o)
	ok(t, err)
	checkStore(t, s)
	return got
}

// soon makes each collection delete the candidates of the previous one.
var soon = CollectOptions{MinAge: time.Nanosecond}

// wantBlocks fails the test unless the store contains exactly these blocks.
func wantBlocks(t testing.TB, s *Store, want ...protocol.CID) {
	t.Helper()
	got := map[protocol.CID]bool{}
	ok(t, s.raw.eachBlock(t.Context(), func(c protocol.CID) error { got[c] = true; return nil }))
	for _, c := range want {
		if !got[c] {
			t.Errorf("block %s is gone", c)
		}
		delete(got, c)
	}
	for c := range got {
		t.Errorf("block %s is still here", c)
	}
}

// checkStore verifies the block counts and the completeness marks.
func checkStore(t testing.TB, s *Store) {
	t.Helper()
	var blocks, size int64
	ok(t, s.raw.eachBlock(t.Context(), func(c protocol.CID) error {
		n, err := s.raw.size(t.Context(), c)
		blocks, size = blocks+1, size+int64(n)
		return err
	}))
	gotBlocks, gotSize := s.Stats()
	equal(t, "blocks counted", gotBlocks, blocks)
	equal(t, "bytes counted", gotSize, size)
	it, err := pebbleOf(s.meta).NewIter(nil)
	ok(t, err)
	defer it.Close()
	for valid := it.SeekGE([]byte{completeSpace}); valid && it.Key()[0] == completeSpace; valid = it.Next() {
		root := protocol.CID(it.Key()[1:])
		ok(t, Walk(t.Context(), peeker{s}, root, func(protocol.CID, []byte) error { return nil }))
	}
}

// peeker reads blocks without protecting them from collection.
type peeker struct{ *Store }

func (l peeker) Get(ctx context.Context, c protocol.CID) ([]byte, error) { return l.get(ctx, c) }

func TestCollectRetainsRoots(t *testing.T) {
	s := open(t, t.TempDir())
	shared := rawBlock(t, s, 1, 10_000)
	kept := putTree(t, s, "kept", shared, rawBlock(t, s, 2, 100))
	gone := putTree(t, s, "gone", shared, rawBlock(t, s, 3, 10_000))
	above := putTree(t, s, "above", kept, raw([]byte("absent")))
	below := putTree(t, s, "below", rawBlock(t, s, 4, 50))
	top := putTree(t, s, "top", below)
	keep := Kept{Roots: []protocol.CID{above, raw([]byte("nobody has it")), ""}, Alone: []protocol.CID{top, ""}}
	for _, root := range []protocol.CID{kept, gone, top} {
		whole, err := s.Complete(t.Context(), root)
		ok(t, err)
		equal(t, "complete", whole, true)
	}

	first := collect(t, s, keep, soon)
	equal(t, "removed at first", first.Blocks, 0)
	equal(t, "waiting", first.Waiting, 4)
	dry := collect(t, s, keep, CollectOptions{MinAge: soon.MinAge, DryRun: true})
	second := collect(t, s, keep, soon)
	equal(t, "removed", second.Blocks, 4)
	equal(t, "kept", second.Kept, 5)
	equal(t, "dry", dry, second)
	wantBlocks(t, s, shared, kept, above, raw(dagtest.Noise(2, 100)), top)
	_, err := s.meta.read(spaceKey(completeSpace, string(kept)))
	ok(t, err) // the DAG lost no blocks, so its mark remains
	whole, err := s.Complete(t.Context(), top)
	ok(t, err)
	equal(t, "complete without what is beneath", whole, false)
	equal(t, "removed at last", collect(t, s, Kept{}, CollectOptions{All: true}).Blocks, 5)
	wantBlocks(t, s)
}

func TestCollectWaitsForAge(t *testing.T) {
	s := open(t, t.TempDir())
	rawBlock(t, s, 1, 100)
	for range 3 {
		equal(t, "removed", collect(t, s, Kept{}, CollectOptions{}).Blocks, 0)
	}
	s.usage.start = s.usage.start.Add(-DefaultMinAge) // ten minutes go by
	equal(t, "removed after its age", collect(t, s, Kept{}, CollectOptions{}).Blocks, 1)
}

func TestCollectForgetsCandidatesOnRestart(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir)
	rawBlock(t, s, 1, 100)
	collect(t, s, Kept{}, soon)
	ok(t, s.Close())
	s = open(t, dir)
	equal(t, "removed", collect(t, s, Kept{}, soon).Blocks, 0)
	equal(t, "removed", collect(t, s, Kept{}, soon).Blocks, 1)
}

func TestCollectCancellation(t *testing.T) {
	s := open(t, t.TempDir())
	for i := range 10 {
		rawBlock(t, s, uint64(i), 100)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := s.Collect(ctx, Kept{}, CollectOptions{All: true}); !errors.Is(err, context.Canceled) {
		t.Fatalf("got %v", err)
	}
	s.usage.turn <- struct{}{} // simulate a running collection
	ctx, cancel = context.WithTimeout(t.Context(), time.Millisecond)
	defer cancel()
	if _, err := s.Collect(ctx, Kept{}, CollectOptions{All: true}); !errors.Is(err, context.DeadlineExceeded) {
		t.Fatalf("got %v", err)
	}
	<-s.usage.turn
	equal(t, "removed", collect(t, s, Kept{}, CollectOptions{All: true}).Blocks, 10)
}

// TestCollectIsReachability compares collections of random DAGs with a simple reachability model.
func TestCollectIsReachability(t *testing.T) {
	s := open(t, t.TempDir())
	rapid.Check(t, func(rt *rapid.T) {
		var all []protocol.CID
		links := map[protocol.CID][]protocol.CID{}
		for i := range rapid.IntRange(1, 20).Draw(rt, "blocks") {
			var children []protocol.CID
			if i > 0 {
				for _, j := range rapid.SliceOfN(rapid.IntRange(0, i-1), 0, 4).Draw(rt, "links") {
					children = append(children, all[j])
				}
			}
			c := putTree(t, s, fmt.Sprint(i), children...)
			all, links[c] = append(all, c), children
		}
		draw := func(what string) (out []protocol.CID) {
			for _, i := range rapid.SliceOfN(rapid.IntRange(0, len(all)-1), 0, 3).Draw(rt, what) {
				out = append(out, all[i])
			}
			return out
		}
		absent := draw("absent")
		for _, c := range absent {
			ok(t, s.Delete(t.Context(), c))
			delete(links, c)
		}
		keep := Kept{Roots: draw("roots"), Alone: draw("alone")}
		want := map[protocol.CID]bool{}
		var visit func(c protocol.CID)
		visit = func(c protocol.CID) {
			if children, here := links[c]; here && !want[c] {
				want[c] = true
				for _, l := range children {
					visit(l)
				}
			}
		}
		for _, c := range keep.Roots {
			visit(c)
		}
		for _, c := range keep.Alone {
			if _, here := links[c]; here {
				want[c] = true
			}
		}
		for _, c := range draw("asked for") {
			_, err := s.Complete(t.Context(), c)
			ok(t, err)
		}
		got := collect(t, s, keep, CollectOptions{All: true})
		equal(t, "kept", got.Kept, int64(len(want)))
		for c := range want {
			here, err := s.has(t.Context(), c)
			ok(t, err)
			equal(t, "here", here, true)
		}
		collect(t, s, Kept{}, CollectOptions{All: true})
	})
}

// TestDigestOfInvalidCID checks that any string has a digest, since a running collection computes
// one for every requested CID.
func TestDigestOfInvalidCID(t *testing.T) {
	seen := map[digest]bool{}
	for _, c := range []protocol.CID{"", "x", "nonsense", "nonsense that is longer than a digest"} {
		if seen[digestOf(c)] {
			t.Errorf("%q has the digest of another", string(c))
		}
		seen[digestOf(c)] = true
		if c.Verify([]byte("data")) {
			t.Errorf("%q is accepted as a CID", string(c))
		}
	}
}
