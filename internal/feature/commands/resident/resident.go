// Package resident keeps commands running between tasks, so that an interpreter starts and imports
// its libraries once per slot instead of once per task.
//
// A worker is a [subprocess.Worker]. It receives tasks, reads their inputs and writes their output
// through frames on its standard streams; see docs/reference/programs.md. [Run] is the node's side
// of that protocol, and [Serve] is the worker's.
//
// Run is safe for concurrent use.
package resident

import (
	"context"

	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/protocol"
)

// Run runs a task in a worker that it borrows from p; see [subprocess.Pool.Borrow].
//
// Run returns the error of ctx, of the task's streams or of start, or a *subprocess.Error.
func Run(ctx context.Context, p *subprocess.Pool, key string, start subprocess.Runner, t *Task) error {
	if t.Timeout > 0 {
		late := &subprocess.Error{Kind: protocol.FailTime, Text: "the program ran longer than its time limit of " + t.Timeout.String()}
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, t.Timeout, late)
		defer cancel()
	}
	for {
		log := newRelay(t.Log)
		w, reused, err := p.Borrow(key, start, log)
		if err != nil {
			return err
		}
		w.SetHosted(t.Hosted)
		s := &session{Task: t, worker: w, log: log, slots: p.Size()}
		err = s.run(ctx)
		p.Return(w, s.reusable)
		if err == nil && key == "" { // the worker has exited, and only that has written back its mapped files
			return w.SaveMounts()
		}
		// An idle worker may have been killed, for example to free memory.
		diedWhileIdle := err != nil && reused && !t.Begun
		if !diedWhileIdle || ctx.Err() != nil {
			return err
		}
	}
}
