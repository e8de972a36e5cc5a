package task

import (
	"bufio"
	"context"
	"errors"
	"io"
	"sync"

	"github.com/meshnode/meshnode/protocol"
)

// takesStreams reports whether a program reads several streams side by side.
func takesStreams(p *protocol.Program) bool {
	return p.Kind == protocol.Builtin || p.Kind == protocol.Func && len(p.Args) > 0
}

// isGuest reports whether a program takes one of the node's few children while
// it runs.
func isGuest(p *protocol.Program) bool { return p.Kind == protocol.Wasm || p.Kind == protocol.Exec }

// errOther ends a step since another one failed.
var errOther = errors.New("another step failed")

// steps runs what the task reads through the stage's steps into out.
func (t *running) steps(ctx context.Context, in *intake, out io.Writer) error {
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
		n := together(steps)
		if n == len(steps) {
			return t.group(ctx, in.from, steps, streams, out)
		}
		kept := &overflow{dir: t.r.scratch, memory: t.sortMemory()}
		defer kept.close()
		if err := t.group(ctx, in.from, steps[:n], streams, kept); err != nil {
			return err
		}
		r, err := kept.reader()
		if err != nil {
			return err
		}
		streams, steps = []io.Reader{r}, steps[n:]
	}
	return nil
}

// together is how many of the steps run at once. Two guests of one task never do:
// if every task held one child and waited for another, none would go on.
func together(steps []protocol.Program) int {
	guests := 0
	for i := range steps {
		if isGuest(&steps[i]) {
			if guests++; guests > 1 {
				return i
			}
		}
	}
	return len(steps)
}

// group runs steps at once, each reading what the one before prints.
func (t *running) group(ctx context.Context, from reads, steps []protocol.Program, streams []io.Reader, out io.Writer) error {
	if len(steps) == 1 {
		return t.program(ctx, "", &steps[0], from, streams, out)
	}
	errs := make([]error, len(steps))
	var running sync.WaitGroup
	var before *io.PipeReader // what the step before prints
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
				_ = w.CloseWithError(err) // it always returns nil
			}
		}
		running.Go(func() {
			err := t.program(ctx, "", &steps[i], from, in, to)
			errs[i] = err
			if err != nil {
				end(errOther)
			} else {
				end(nil)
			}
			if read == nil {
				return
			}
			if err == nil {
				_, _ = io.Copy(io.Discard, read) // a step need not read all; the one before runs to its end
			}
			_ = read.CloseWithError(errOther) // it always returns nil
		})
	}
	running.Wait()
	for _, err := range errs {
		if err != nil && !errors.Is(err, errOther) {
			return err
		}
	}
	return errors.Join(errs...)
}
