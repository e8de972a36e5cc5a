package task

import (
	"context"
	"io"

	"github.com/meshnode/meshnode/internal/dataflow/ops"
	"github.com/meshnode/meshnode/protocol"
)

// operation returns a built-in operation as a function.
func (t *running) operation(p *protocol.Program, from seedInputs, streams []io.Reader, files *inputFiles) Func {
	return func(ctx context.Context, _ io.Reader, out, log io.Writer) error {
		task := ops.Task{
			Index: t.w.Task.Index, Tasks: t.stage.Tasks, Seed: seed(p, from),
			Streams: streams, Files: files.list(ctx, p), Memory: t.sortMemory(), Dir: t.r.scratch,
			Report: t.counters.addFinding,
		}
		for i := range t.inputs.stepSideInputs() {
			task.Beside = append(task.Beside, func() (io.ReadCloser, error) { return t.inputs.openSideInput(ctx, i) })
		}
		return ops.Run(ctx, p.Func, p.Args, task, out, log)
	}
}

// stepSideInputs returns the number of side inputs available to the steps. A range partitioner
// takes the last one for its splitters.
func (src *inputs) stepSideInputs() int {
	if src.stage.By == protocol.ByRange || src.stage.By == protocol.BySpread {
		return len(src.sideInputs) - 1
	}
	return len(src.sideInputs)
}

// readSplitters reads the range boundaries for the given number of partitions.
func readSplitters(r io.Reader, partitions int) ([][]byte, error) {
	splitters, err := ops.ReadSplitters(r)
	if err == nil && len(splitters) >= partitions {
		return nil, errSplitters
	}
	return splitters, err
}
