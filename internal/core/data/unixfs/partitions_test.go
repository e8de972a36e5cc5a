package unixfs

import (
	"bytes"
	"fmt"
	"io"
	"testing"

	"github.com/meshnode/meshnode/internal/core/data/dag/dagtest"
	"github.com/meshnode/meshnode/protocol"
)

// TestPartitions writes partitions with two write sizes, which must produce the same file. It
// verifies each partition both by its content and by the CIDs of its blocks.
func TestPartitions(t *testing.T) {
	s, all := newMemory(), dagtest.Noise(3, 3*ChunkSize)
	write := func(t *testing.T, sizes []int, sums protocol.SumKind, piece int) protocol.Shuffle {
		w := NewPartitions(t.Context(), s, sums)
		defer w.Close()
		for i, n := range sizes {
			for data := all[i : i+n]; len(data) > 0; data = data[min(piece, len(data)):] {
				_, err := w.Write(data[:min(piece, len(data))])
				ok(t, err)
			}
			w.End()
		}
		doc, err := w.Finish()
		ok(t, err)
		return doc
	}
	const large = ownBlocksFrom
	for _, c := range []struct {
		sizes         []int
		apart, joined int // nonempty blocks, with and without separate blocks for large partitions
	}{
		{[]int{0, 0}, 0, 0},
		{[]int{0, 10, 0, 1000}, 1, 1},
		{[]int{1000, large, 10, large - 1, 0}, 3, 1},
		{[]int{large - 1, large - 1, large - 1, large - 1, 100}, 2, 2},
		{[]int{10, ChunkSize, ChunkSize + 1, 7}, 5, 3},
		{[]int{2*ChunkSize + 7, ChunkSize - 1}, 4, 4},
	} {
		for _, sums := range []protocol.SumKind{protocol.SumWhole, protocol.SumChunked, protocol.SumBlake3} {
			t.Run(fmt.Sprint(c.sizes, sums), func(t *testing.T) {
				doc := write(t, c.sizes, sums, 70_000)
				if again := write(t, c.sizes, sums, 5*ChunkSize); !bytes.Equal(protocol.Encode(doc), protocol.Encode(again)) {
					t.Fatal("written in other pieces it is another file")
				}
				at, blocks := int64(0), map[protocol.CID]bool{}
				for i, n := range c.sizes {
					part := doc.Parts[i]
					equal(t, "offset", part.Offset, at)
					equal(t, "length", part.Length, int64(n))
					at += part.Length
					checkPart(t, s, doc, part, all[i:i+n], sums, blocks)
				}
				equal(t, "size", doc.Size(), at)
				equal(t, "there is a file", doc.File.Defined(), at > 0)
				want := c.joined
				if sums != protocol.SumWhole {
					want = c.apart
				}
				equal(t, "blocks", len(blocks), want)
			})
		}
	}
}

// checkPart compares a partition with want, computes its checksum in both ways, and adds its blocks
// to blocks.
func checkPart(t *testing.T, s *memory, doc protocol.Shuffle, part protocol.Partition, want []byte, sums protocol.SumKind, blocks map[protocol.CID]bool) {
	t.Helper()
	bytewise, byName := protocol.NewHasher(part.Length, sums), protocol.NewHasher(part.Length, sums)
	var got []byte
	if part.Length > 0 {
		f, err := NewFile(t.Context(), s, doc.File)
		ok(t, err)
		for int64(len(got)) < part.Length {
			_, err = f.Seek(part.Offset+int64(len(got)), io.SeekStart)
			ok(t, err)
			data, name, err := f.ReadBlock(part.Length - int64(len(got)))
			ok(t, err)
			byName.WriteBlock(data, name)
			_, _ = bytewise.Write(data) // it never fails
			got = append(got, data...)
			blocks[f.seq.name] = true
		}
	}
	equal(t, "the bytes are right", bytes.Equal(got, want), true)
	equal(t, "sum", bytewise.Sum().Digest, part.Sum)
	equal(t, "sum by names", byName.Sum().Digest, part.Sum)
}
