package engine

import (
	"context"
	"time"

	"github.com/meshnode/meshnode/internal/core/task/handover"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// LocalRun is a task that runs on this node.
type LocalRun struct {
	scheduler.Started
	Manifest *protocol.Manifest
	Handover *handover.Run // nil unless it is a script
}

// Restarts is the way to the worker during a restart of the node.
type Restarts struct{ *loader }

// Restarts returns the way to the worker during a restart.
func (e *Engine) Restarts() Restarts { return Restarts{e.loader} }

// StartHeld makes the worker wait for Hold(false). It must be called before Run.
func (r Restarts) StartHeld() { r.worker().Hold(time.Now(), true) }

func (r Restarts) worker() scheduler.Restarts { return scheduler.Restarts{Worker: r.loop.worker} }

// Hold is like scheduler.Restarts.Hold.
func (r Restarts) Hold(ctx context.Context, held bool) error {
	return r.do(ctx, func(now time.Time) { r.loop.perform(now, r.worker().Hold(now, held)) })
}

// Vacate is like scheduler.Restarts.Vacate.
func (r Restarts) Vacate(ctx context.Context, keep func(protocol.CID, protocol.Key) bool) error {
	return r.do(ctx, func(now time.Time) { r.loop.perform(now, r.worker().Vacate(keep)) })
}

// Running returns the tasks that run on this node.
func (r Restarts) Running(ctx context.Context) (runs []LocalRun, err error) {
	err = r.do(ctx, func(time.Time) {
		for _, started := range r.worker().Running() {
			if j := r.loop.jobs[started.Job]; j != nil {
				run := LocalRun{Started: started, Manifest: j.plan.Manifest}
				if t := r.loop.spans.running[jobTask{run.Job, run.Task}]; t != nil {
					run.Handover = t.handover
				}
				runs = append(runs, run)
			}
		}
	})
	return runs, err
}

// Adopt continues a script of the node's earlier process. It returns nil if the job no longer needs the script.
func (r Restarts) Adopt(ctx context.Context, s scheduler.Started, script *handover.Script) (run *handover.Run, err error) {
	if err := r.ensureJob(ctx, s.Job, r.id); err != nil {
		return nil, err
	}
	r.withJob(ctx, s.Job, func(now time.Time, j *job) {
		if j.ended {
			return
		}
		r.loop.spans.start(now, r.worker().Adopt(s, scheduler.NeedsOf(j.plan.Manifest, s.Task.Stage)), script)
		r.loop.meterRestart(now, s)
		if t := r.loop.spans.running[jobTask{s.Job, s.Task}]; t != nil {
			run = t.handover
		}
	})
	return run, ctx.Err()
}
