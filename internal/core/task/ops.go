package task

import (
	"context"
	"io"

	"github.com/meshnode/meshnode/internal/core/task/ops"
	"github.com/meshnode/meshnode/internal/core/task/program"
	"github.com/meshnode/meshnode/protocol"
)

// launchOperation is the Launcher of built-in operations.
func launchOperation(ctx context.Context, l *Launch) ([]byte, error) {
	t, p := l.t, l.Program
	if p.Func == ops.ParquetOp && t.r.Parquet == nil {
		return nil, &program.Error{Kind: protocol.FailHost, Code: protocol.Unavailable, Text: ops.ErrNoParquet.Error()}
	}

	files := &inputFiles{in: t.inputs}
	operation := t.operation(p, l.from, l.Streams, files)
	log, err := runFunc(ctx, &t.r.abandoned, p.Func, operation, t.w.Manifest.Limits, t.stderrWriter(), l.Streams[0], l.Out)
	if fault := files.fault.Load(); fault != nil && ctx.Err() == nil && exitedWithError(err) {
		err = *fault
	}
	return log, err
}

// operation returns a built-in operation as a function.
func (t *running) operation(p *protocol.Program, from seedInputs, streams []io.Reader, files *inputFiles) Func {
	return func(ctx context.Context, _ io.Reader, out, log io.Writer) error {
		task := ops.Task{
			Index: t.w.Task.Index, Tasks: t.stage.Tasks, Seed: seed(p, from),
			Streams: streams, Files: files.list(ctx, p), Memory: t.sortMemory(), Dir: t.r.scratch,
			Report: t.counters.addFinding, Parquet: t.r.Parquet,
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
