package task_test

import (
	"context"
	"io"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/meshnode/meshnode/internal/core/task"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// streamCounter counts the blocks that are read through its Streamer.
type streamCounter struct {
	*blocks
	leaves, others atomic.Int64
}

func (s *streamCounter) Streamer([]protocol.Input) storage.Getter { return s }

func (s *streamCounter) Get(ctx context.Context, c protocol.CID) ([]byte, error) {
	if c.Codec() == protocol.CodecRaw {
		s.leaves.Add(1)
	} else {
		s.others.Add(1)
	}
	return s.blocks.Get(ctx, c)
}

func TestOnlyTheLeavesOfLargeSplitsAreStreamed(t *testing.T) {
	discard := func(_ context.Context, in io.Reader, _, _ io.Writer) error {
		_, err := io.Copy(io.Discard, in)
		return err
	}
	const minStreamed = 4 * storage.ChunkSize
	text := strings.Repeat("fifteen letters\n", minStreamed/16)
	for size, want := range map[int64]int64{minStreamed: minStreamed / storage.ChunkSize, minStreamed / 4: 0} {
		in := &streamCounter{blocks: newBlocks()}
		m := in.job(t, []string{text}, size, protocol.Stage{Kind: protocol.MapStage, Steps: steps(funcProgram("discard"))})
		r := task.NewRunner(task.Config{Store: in.blocks, Inputs: in, Funcs: map[string]task.Func{"discard": discard}, Dir: t.TempDir()})
		if _, err := r.Run(t.Context(), task.Work{Manifest: m}); err != nil {
			t.Fatal(err)
		}
		if leaves, others := in.leaves.Load(), in.others.Load(); leaves != want || others != 0 {
			t.Errorf("a split of %d bytes streamed %d leaves and %d other blocks, want %d and 0", size, leaves, others, want)
		}
	}
}
