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
func (t *Task) Flushed(whole bool) { t.emit(frameFlushed, protocol.Encode(whole)) }

// flush implements Flush.
func (t *running) flush(ctx context.Context) (whole bool, err error) {
	release, err := t.flushing.Take(ctx)
	if err != nil {
		return false, err
	}
	defer release()
	if err := t.askToFlush(); err != nil {
		return false, err
	}
	select {
	case whole = <-t.flushed:
		return whole, nil
	case <-t.done:
		return false, io.EOF
	case <-ctx.Done():
		return false, ctx.Err()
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
	var whole bool
	_ = protocol.Decode(content, &whole) // a malformed answer promises nothing
	select {
	case t.flushed <- whole:
	default: // a duplicate frame must not block the node
	}
}
