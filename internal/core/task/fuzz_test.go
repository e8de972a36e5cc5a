package task_test

import (
	"testing"

	"github.com/meshnode/meshnode/internal/core/task"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// FuzzShuffleIndex decodes arbitrary bytes as a shuffle index. In an accepted index, the parts must
// be contiguous and their total must not overflow.
func FuzzShuffleIndex(f *testing.F) {
	const partitions = 3
	file := protocol.NewCID(protocol.CodecRaw, []byte("a\nb\n"))
	f.Add(protocol.Encode(protocol.Shuffle{File: file, Parts: []protocol.Partition{{Length: 2}, {Offset: 2, Length: 2}, {Offset: 4}}}))
	f.Add(protocol.Encode(protocol.Shuffle{Parts: make([]protocol.Partition, partitions)}))
	f.Add(protocol.Encode(protocol.Shuffle{File: file, Parts: []protocol.Partition{{Length: task.MaxSpool - 1}, {Offset: task.MaxSpool - 1, Length: 1}, {Offset: -1}}}))
	m := &protocol.Manifest{Stages: []protocol.Stage{{Partitions: partitions}, {From: []int{0}}}}
	f.Fuzz(func(t *testing.T, data []byte) {
		b := newBlocks()
		c, err := storage.AddBlock(t.Context(), b, protocol.CodecDagCBOR, data)
		if err != nil {
			t.Fatal(err)
		}
		file, partOf, err := task.ReadShuffleIndex(t.Context(), b, task.Work{Manifest: m, Task: protocol.Key{Stage: 1}}, protocol.Input{CID: c})
		if err != nil {
			return
		}
		var end int64
		for p := range partitions {
			part := partOf(p)
			if part.Offset != end || part.Length < 0 {
				t.Fatalf("part %d is %+v, the one before ends at %d", p, part, end)
			}
			end += part.Length
		}
		if end >= task.MaxSpool || (end > 0) != file.Defined() {
			t.Fatalf("%d bytes of file %q", end, string(file))
		}
	})
}
