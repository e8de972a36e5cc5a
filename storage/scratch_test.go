package storage

import (
	"bytes"
	"context"
	"errors"
	"io"
	"testing"

	"github.com/meshnode/meshnode/internal/core/data/dag/dagtest"
	"github.com/meshnode/meshnode/protocol"
)

// partitions are empty, in a shared block, and in blocks of their own.
var partitions = [][]byte{nil, dagtest.Noise(1, 70_000), dagtest.Noise(2, 100_000), dagtest.Noise(3, 2*ChunkSize+10_000)}

func writeShuffle(t *testing.T, s *Scratch, p Putter, sums protocol.SumKind) (protocol.CID, protocol.Shuffle) {
	t.Helper()
	w := s.NewPartitions(t.Context(), p, sums)
	defer w.Close()
	for _, data := range partitions {
		_, err := w.Write(data)
		ok(t, err)
		w.End()
	}
	doc, err := w.Finish()
	ok(t, err)
	root, _, err := PutDoc(t.Context(), p, doc)
	ok(t, err)
	s.AddResult(root)
	return root, doc
}

func is(t *testing.T, check func(context.Context, protocol.CID) (bool, error), c protocol.CID) bool {
	t.Helper()
	yes, err := check(t.Context(), c)
	ok(t, err)
	return yes
}

func TestShuffleInScratch(t *testing.T) {
	for _, sums := range []protocol.SumKind{protocol.SumWhole, protocol.SumChunked, protocol.SumBlake3} {
		s := open(t, t.TempDir())
		const others = maxScratchMemory - ChunkSize // so the shuffle is partly in memory
		s.scratchMemory.Store(others)
		scratch := s.Scratch()
		want, _ := writeShuffle(t, nil, newMemory(), sums)
		root, doc := writeShuffle(t, scratch, s, sums)
		equal(t, "root", root, want)
		blocks, _ := s.Stats()
		equal(t, "stored blocks", blocks, 2)
		if used := s.scratchMemory.Load(); used == others || used > maxScratchMemory {
			t.Errorf("%d bytes are in memory", used)
		}
		equal(t, "has the result", is(t, s.HasResult, root), true)
		equal(t, "has a copy", is(t, s.Complete, root), false)
		equal(t, "has its file as a result", is(t, s.HasResult, doc.File), false)
		ok(t, Walk(t.Context(), s.Unchecked(), root, func(c protocol.CID, data []byte) error {
			equal(t, "the block matches", c.Verify(data), true)
			return nil
		}))
		for i, part := range doc.Parts {
			r, local := scratch.Section(t.Context(), doc.File, part.Offset, part.Length)
			equal(t, "local", local, true)
			got, err := io.ReadAll(r)
			ok(t, err)
			equal(t, "the partition is intact", bytes.Equal(got, partitions[i]), true)
		}
		_, local := scratch.Section(t.Context(), doc.File, 1, doc.Size())
		equal(t, "a range past the end is local", local, false)

		scratch.Release()
		equal(t, "has the result after Release", is(t, s.HasResult, root), false)
		equal(t, "bytes after Release", s.account.Scratch.Load(), 0)
		equal(t, "memory after Release", s.scratchMemory.Load(), others)
		writeShuffle(t, scratch, s, sums)
		equal(t, "a late shuffle is stored", is(t, s.Complete, root), true)
	}
}

func TestDamagedScratchIsLostAndThenStored(t *testing.T) {
	s := open(t, t.TempDir())
	scratch := s.Scratch()
	defer scratch.Release()
	root, doc := writeShuffle(t, scratch, s, protocol.SumChunked)
	refs, _ := scratch.files.Refs()
	_, err := refs[0].File.WriteAt([]byte("damage"), refs[0].Offset)
	ok(t, err)
	r, _ := scratch.Section(t.Context(), doc.File, 0, doc.Size())
	got, err := io.ReadAll(r)
	equal(t, "the damage is found", errors.Is(err, ErrChanged), true)
	equal(t, "the bytes before it are right", bytes.HasPrefix(bytes.Join(partitions, nil), got), true)
	_, local := scratch.Section(t.Context(), doc.File, 0, doc.Size())
	equal(t, "local", local, false)
	equal(t, "has the result", is(t, s.HasResult, root), false)
	writeShuffle(t, scratch, s, protocol.SumChunked)
	equal(t, "the recomputed result is stored", is(t, s.Complete, root), true)
}

func TestScratchTakesAtMostHalfOfTheQuota(t *testing.T) {
	const quota = 3 * ChunkSize
	s := open(t, t.TempDir())
	s.SetQuota(quota)
	scratch := s.Scratch()
	defer scratch.Release()
	root, doc := writeShuffle(t, scratch, s, protocol.SumChunked)
	equal(t, "has the result", is(t, s.HasResult, root), true)
	if used, free := s.account.Scratch.Load(), s.FreeDisk(); used == 0 || used > quota/2 || free > quota-doc.Size() {
		t.Errorf("scratch files take %d bytes and %d are free, with a shuffle of %d", used, free, doc.Size())
	}
}
