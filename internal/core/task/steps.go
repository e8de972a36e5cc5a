package task

import (
	"bufio"
	"context"
	"errors"
	"io"
	"sync"

	"github.com/meshnode/meshnode/internal/core/task/spill"
	"github.com/meshnode/meshnode/protocol"
)

// TakesStreams reports whether a program reads several streams in parallel.
func TakesStreams(p *protocol.Program) bool {
	switch p.Kind {
	case protocol.Builtin, protocol.Binary:
		return true
	case protocol.Func:
		return p.Resident || len(p.Args) > 0
	}
	return p.Resident
}

// isSubprocess reports whether a program occupies one of the node's limited subprocesses.
func isSubprocess(p *protocol.Program) bool {
	return p.Kind == protocol.Wasm || p.Kind == protocol.Exec
}

// errOtherStep stops a step because another step failed.
var errOtherStep = errors.New("another step failed")

// steps runs the input through the stage's steps and writes the output to out.
func (t *running) steps(ctx context.Context, in *taskInput, out io.Writer) error {
	steps := t.stage.Steps
	if t.skipped {
		return nil
	}
	if len(steps) == 0 {
		_, err := io.CopyBuffer(out, io.MultiReader(in.streams...), make([]byte, programBuffer))
		return err
	}
	streams := in.streams
	for len(steps) > 0 {
		n := concurrentSteps(steps)
		if n == len(steps) {
			return t.pipeline(ctx, in.from, steps, streams, out)
		}
		kept := spill.New(t.r.scratch, t.sortMemory())
		defer kept.Close()
		if err := t.pipeline(ctx, in.from, steps[:n], streams, kept); err != nil {
			return err
		}
		r, err := kept.Reader()
		if err != nil {
			return err
		}
		streams, steps = []io.Reader{r}, steps[n:]
	}
	return nil
}

// concurrentSteps returns how many of the leading steps can run concurrently. They include at most
// one subprocess: if every task held one and waited for a second, the node would deadlock.
func concurrentSteps(steps []protocol.Program) int {
	subprocesses := 0
	for i := range steps {
		if isSubprocess(&steps[i]) {
			if subprocesses++; subprocesses > 1 {
				return i
			}
		}
	}
	return len(steps)
}

// pipeline runs steps concurrently, piping the output of each into the next.
func (t *running) pipeline(ctx context.Context, from seedInputs, steps []protocol.Program, streams []io.Reader, out io.Writer) error {
	if len(steps) == 1 {
		return t.program(ctx, "", &steps[0], from, streams, out)
	}
	errs := make([]error, len(steps))
	var running sync.WaitGroup
	var before *io.PipeReader // output of the previous step
	for i := range steps {
		in, read, to, end := streams, before, out, func(error) {}
		if i+1 < len(steps) {
			r, w := io.Pipe()
			buffered := bufio.NewWriterSize(w, programBuffer)
			before, streams, to = r, []io.Reader{r}, buffered
			end = func(err error) {
				if err == nil {
					err = buffered.Flush()
				}
				_ = w.CloseWithError(err) // always returns nil
			}
		}
		running.Go(func() {
			err := t.program(ctx, "", &steps[i], from, in, to)
			errs[i] = err
			if err != nil {
				end(errOtherStep)
			} else {
				end(nil)
			}
			if read == nil {
				return
			}
			if err == nil {
				_, _ = io.Copy(io.Discard, read) // a step may stop reading early, but the previous one must finish
			}
			_ = read.CloseWithError(errOtherStep) // always returns nil
		})
	}
	running.Wait()
	for _, err := range errs {
		if err != nil && !errors.Is(err, errOtherStep) {
			return err
		}
	}
	return errors.Join(errs...)
}
