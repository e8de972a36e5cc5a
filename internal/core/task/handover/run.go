package handover

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
)

// ErrKept is the cause with which a run is canceled once its child has been detached. The script goes on.
var ErrKept = fmt.Errorf("the node's next process continues the script: %w", context.Canceled)

// IsKept reports whether ctx was canceled with ErrKept.
func IsKept(ctx context.Context) bool { return errors.Is(context.Cause(ctx), ErrKept) }

// Run connects one run of a script with the restarts of its node. Its methods are safe for concurrent use.
//
// Only the pool decides that a script is kept, because only it knows whether the script has ended first. It then
// cancels the run. The layers above it add their parts to Next as they return, and the last calls Complete.
type Run struct {
	// Next belongs to the run's goroutine until Completed is closed.
	Next Script

	inherited atomic.Pointer[Script]
	ready     atomic.Bool
	cancel    context.CancelCauseFunc

	asked, settled, completed chan struct{}
	ask, settle               func()
}

// NewRun returns the Run of a script that starts now, or that an earlier process has handed over.
func NewRun(inherited *Script) *Run {
	r := &Run{asked: make(chan struct{}), settled: make(chan struct{}), completed: make(chan struct{})}
	r.inherited.Store(inherited)
	r.ask = sync.OnceFunc(func() { close(r.asked) })
	r.settle = sync.OnceFunc(func() { close(r.settled) })
	return r
}

// Inherited returns what the earlier process has handed over, until the adoption is settled. It returns nil for any
// other run, and for a nil r.
func (r *Run) Inherited() *Script {
	if r == nil {
		return nil
	}
	return r.inherited.Load()
}

// Settle ends the adoption, whether or not it has succeeded. A further attempt starts the script afresh.
func (r *Run) Settle() {
	r.inherited.Store(nil)
	r.settle()
}

// Settled returns a channel that Settle closes.
func (r *Run) Settled() <-chan struct{} { return r.settled }

// Context returns the context for the run, which Detached cancels. It must be called once, before the run begins.
func (r *Run) Context(ctx context.Context) (_ context.Context, release func()) {
	ctx, r.cancel = context.WithCancelCause(ctx)
	return ctx, func() { r.cancel(nil) }
}

// SetReady says whether the script runs, and needs no more input from this process.
func (r *Run) SetReady(ready bool) { r.ready.Store(ready) }

// IsReady returns the last argument of SetReady.
func (r *Run) IsReady() bool { return r.ready.Load() }

// Ask asks the pool to detach the script as soon as it is ready.
func (r *Run) Ask() { r.ask() }

// Asked returns a channel that Ask closes.
func (r *Run) Asked() <-chan struct{} { return r.asked }

// Detached records the child that goes on with the script, and cancels the run.
func (r *Run) Detached(c Child) {
	r.Next.Child = c
	r.cancel(ErrKept)
}

// Complete declares that Next is whole.
func (r *Run) Complete() { close(r.completed) }

// Completed returns a channel that Complete closes.
func (r *Run) Completed() <-chan struct{} { return r.completed }
