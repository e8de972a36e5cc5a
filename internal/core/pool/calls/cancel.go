package calls

import (
	"context"
	"slices"
	"time"

	"github.com/meshnode/meshnode/internal/core/task/scope"
	"github.com/meshnode/meshnode/protocol"
)

// A worker stops when its stream ends, whatever the reason. Only a user's cancellation also cancels the jobs that a Go
// function has submitted, so the caller says so before it closes the stream. If that frame is lost, the jobs go on.

// cancelWait bounds the wait for a worker to confirm a cancellation.
const cancelWait = time.Second

// streamContext returns the context of a worker's stream, which ends when ctx does or just after it.
func (s *Session) streamContext(ctx context.Context, w *worker) (context.Context, context.CancelFunc) {
	if s.o.Program.Kind != protocol.Func {
		return context.WithCancel(ctx)
	}
	streamCtx, closeStream := context.WithCancel(context.WithoutCancel(ctx))
	context.AfterFunc(ctx, func() {
		if !s.isCanceled(w) {
			closeStream()
			return
		}
		w.out.Post(kindCancel)
		timer := time.AfterFunc(cancelWait, closeStream)
		context.AfterFunc(streamCtx, func() { timer.Stop() })
	})
	return streamCtx, closeStream
}

// isCanceled reports whether a user has canceled the calls that a worker has.
func (s *Session) isCanceled(w *worker) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(w.assigned) == 0 {
		return false
	}
	isWanted := func(c *call) bool { return !c.isCanceled }
	return scope.IsCanceled(s.callerCtx) || !slices.ContainsFunc(w.assigned, isWanted)
}

// handleCancel stops the worker, and confirms that at once, because its function may take long to return.
func (p *workerServer) handleCancel() {
	p.out.Post(kindDisengage, protocol.Encode(exitMessage(scope.ErrCanceled)))
	p.cancel(scope.ErrCanceled)
}
