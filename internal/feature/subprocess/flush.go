package subprocess

import (
	"context"
	"io"

	"github.com/meshnode/meshnode/internal/core/task/program"
	"github.com/meshnode/meshnode/protocol"
)

// A program's output reaches the parent through the child, which a busy machine can delay for any time. A flush
// therefore asks the child, whose answer follows that output in the same pipe.

// Flush waits for the output of a run. It must not be called on the goroutine of Pool.Run.
type Flush = program.Flush

// Flushes returns a channel that receives a value for each Flush. The handler answers with Flushed.
func (t *Task) Flushes() <-chan struct{} { return t.flushes }

// Flushed answers a Flush, after the handler has written the program's output. Run must not have returned.
func (t *Task) Flushed(f program.Flushed) {
	if f.Direct { // a parent of an earlier release ignores this frame
		t.emit(frameDirect, nil)
	}
	t.emit(frameFlushed, protocol.Encode(f.Whole))
}

// flush implements Flush.
func (t *running) flush(ctx context.Context) (f program.Flushed, err error) {
	release, err := t.flushing.Take(ctx)
	if err != nil {
		return f, err
	}
	defer release()
	if err := t.askToFlush(); err != nil {
		return f, err
	}
	select {
	case f = <-t.flushed:
		return f, nil
	case <-t.done:
		return f, io.EOF
	case <-ctx.Done():
		return f, ctx.Err()
	}
}

// askToFlush sends the request, unless it would reach the child's next task.
func (t *running) askToFlush() error {
	t.link.mu.Lock()
	defer t.link.mu.Unlock()
	if t.link.over {
		return io.EOF
	}
	return t.child.Send(frameFlush, nil)
}

// endFlush handles frameFlushed.
func (t *running) endFlush(content []byte) {
	f := program.Flushed{Direct: t.direct}
	t.direct = false
	_ = protocol.Decode(content, &f.Whole) // a malformed answer promises nothing
	select {
	case t.flushed <- f:
	default: // a duplicate frame must not block the node
	}
}
