package storage

import (
	"context"
	"os"
	"testing"

	"github.com/meshnode/meshnode/protocol"
)

func isMarked(s *Store, root protocol.CID) bool {
	_, err := s.meta.read(spaceKey(completeSpace, string(root)))
	return err == nil
}

// TestNoMarkDuringRemoval checks a DAG between the two steps of removing a block, while all its
// blocks are still stored.
func TestNoMarkDuringRemoval(t *testing.T) {
	s := open(t, t.TempDir())
	low := rawBlock(t, s, 1, 10_000)
	root := putTree(t, s, "root", low)
	ok(t, s.marks.beginRemoval(nil))
	missing, err := s.Missing(t.Context(), root, 1)
	ok(t, err)
	equal(t, "missing before", len(missing), 0)
	s.marks.mu.Lock()
	during := s.marks.generation // as seen by a walk that starts now and ends after the removal
	s.marks.mu.Unlock()
	_, gone, err := s.drop(t.Context(), low, nil)
	ok(t, err)
	equal(t, "gone", gone, true)
	s.marks.endRemoval()
	ok(t, s.mark(root, during))
	equal(t, "noted as complete", isMarked(s, root), false)
	whole, err := s.Complete(t.Context(), root)
	ok(t, err)
	equal(t, "complete", whole, false)
}

// TestLostBlockIsMissedAfterACrash removes a block as a power failure may.
func TestLostBlockIsMissedAfterACrash(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir)
	low := rawBlock(t, s, 1, 10_000)
	root := putTree(t, s, "root", low)
	whole, err := s.Complete(t.Context(), root)
	ok(t, err)
	equal(t, "complete", whole, true)
	s.counts.exact.Store(false) // no counts are saved, as when the process dies
	ok(t, s.Close())
	ok(t, os.Remove(blockFile(t, dir, low)))
	s = open(t, dir)
	checkStore(t, s)
	whole, err = s.Complete(t.Context(), root)
	ok(t, err)
	equal(t, "complete without its block", whole, false)
}

// TestCountsAreRightAfterDamage truncates blocks that the open store has counted at their full
// size.
func TestCountsAreRightAfterDamage(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir)
	first, second := rawBlock(t, s, 1, 10_000), rawBlock(t, s, 2, 10_000)
	ok(t, os.Truncate(blockFile(t, dir, first), 5000))
	ok(t, os.Truncate(blockFile(t, dir, second), 5000))
	_, damaged := scrub(t, s)
	equal(t, "damaged", len(damaged), 2)
	rawBlock(t, s, 1, 10_000)
	ok(t, os.Truncate(blockFile(t, dir, first), 5000))
	rawBlock(t, s, 1, 10_000) // overwrites the truncated file
	ok(t, s.Close())
	s = open(t, dir)
	checkStore(t, s)
}

// TestRewrittenBlockIsNotRemoved rewrites a corrupt block between its detection and its removal.
func TestRewrittenBlockIsNotRemoved(t *testing.T) {
	s := open(t, t.TempDir())
	c := rawBlock(t, s, 1, 10_000)
	gone, err := s.integrity.removeDamaged(context.Background(), c)
	ok(t, err)
	equal(t, "gone", gone, false)
	wantBlocks(t, s, c)
}

// TestCompleteOnceTheLastBlockIsHere polls a DAG whose blocks arrive one by one.
func TestCompleteOnceTheLastBlockIsHere(t *testing.T) {
	from, to := open(t, t.TempDir()), open(t, t.TempDir())
	low := rawBlock(t, from, 1, 10_000)
	high := rawBlock(t, from, 2, 10_000)
	root := putTree(t, from, "root", low, high)
	for _, c := range []protocol.CID{root, high, low} {
		whole, err := to.Complete(t.Context(), root)
		ok(t, err)
		equal(t, "complete before "+string(c), whole, false)
		data, err := from.Get(t.Context(), c)
		ok(t, err)
		ok(t, to.Put(t.Context(), c, data))
	}
	whole, err := to.Complete(t.Context(), root)
	ok(t, err)
	equal(t, "complete", whole, true)
}

func TestMissingWithLimitZeroMarksNothingComplete(t *testing.T) {
	from, to := open(t, t.TempDir()), open(t, t.TempDir())
	root := putTree(t, from, "root", rawBlock(t, from, 1, 10_000))
	_, err := to.Missing(t.Context(), root, 0)
	ok(t, err)
	whole, err := to.Complete(t.Context(), root)
	ok(t, err)
	equal(t, "complete", whole, false)
}
