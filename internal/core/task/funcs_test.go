package task_test

import (
	"context"
	"fmt"
	"io"
	"testing"

	"github.com/meshnode/meshnode/internal/core/task"
	"github.com/meshnode/meshnode/protocol"
)

// TestLostSideInput checks that a function is not blamed for a side input that died with its node.
func TestLostSideInput(t *testing.T) {
	read := func(ctx context.Context, _ io.Reader, out, _ io.Writer) error {
		side, err := task.Of(ctx).Beside(ctx, 0)
		if err == nil {
			_, err = io.Copy(out, side)
		}
		return fmt.Errorf("the value: %w", err)
	}
	b := newBlocks()
	r := task.NewRunner(task.Config{Store: b, Inputs: b, Dir: t.TempDir(), Funcs: map[string]task.Func{"read": read}})
	m := b.flow(t, []string{"a\n"}, 8, protocol.Stage{}, protocol.Stage{Beside: []int{0}, Steps: steps(funcProgram("read"))})
	gone := protocol.NewCID(protocol.CodecRaw, []byte("gone"))
	w := task.Work{Manifest: m, Task: protocol.Key{Stage: 1}, Inputs: []protocol.Input{{CID: m.Stages[1].Splits}, {CID: gone, Size: 4}}}
	if failed := runErr(t, r, w, protocol.FailInput); failed.Lost != gone {
		t.Errorf("lost %s, want the side input", failed.Lost)
	}
}
