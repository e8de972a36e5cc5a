package engine

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/job/executor"
	"github.com/meshnode/meshnode/internal/core/job/ledger"
	"github.com/meshnode/meshnode/internal/core/job/preparing"
	"github.com/meshnode/meshnode/internal/core/job/service"
	"github.com/meshnode/meshnode/internal/core/task"
	"github.com/meshnode/meshnode/internal/core/task/handover"
	"github.com/meshnode/meshnode/internal/core/task/scope"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// span is a sequence of tasks that one goroutine runs in one slot. A long task is a span by itself.
// The loop learns of all their outcomes at once, unless it recalls the span.
type span struct {
	job      protocol.CID
	manifest *protocol.Manifest

	mu   sync.Mutex
	todo []startedTask      // the first is running
	done []executor.Outcome // not yet collected by the loop
}

// startedTask is a task in a span.
type startedTask struct {
	protocol.Awarded
	span   *span
	ctx    context.Context // lets the loop cancel the task, even before it begins
	cancel context.CancelCauseFunc

	replica  *service.Run  // nil unless the job is a service
	handover *handover.Run // nil unless the task runs a script
}

// jobTask identifies a task among those of all jobs.
type jobTask struct {
	job  protocol.CID
	task protocol.Key
}

// advance records the outcome of the running task, and returns the next task or nil.
func (s *span) advance(o executor.Outcome) *startedTask {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.done = append(s.done, o)
	s.todo = s.todo[1:]
	if len(s.todo) == 0 {
		return nil
	}
	return &s.todo[0]
}

// cut prevents further tasks from beginning. It returns the outcomes so far and the remaining
// tasks, of which the first is running.
func (s *span) cut() (done []executor.Outcome, todo []startedTask) {
	s.mu.Lock()
	defer s.mu.Unlock()
	done, todo = s.done, s.todo
	s.done = nil
	s.todo = s.todo[:min(1, len(s.todo))]
	return done, todo
}

// spanRunner gives the worker's spans to the executor, and returns their outcomes to the worker and the
// ledger. The loop owns it, but the executor calls the Report methods from its own goroutines.
//
// A task is in running from the start of its span until it is collected. The worker claims it
// until its receipt or failure has been passed to the job's ledger.
type spanRunner struct {
	*deps
	preparing preparing.Local
	loop      *loop
	executor  *executor.Executor
	running   map[jobTask]*startedTask
	replicas  *service.Host
}

// start begins a span. Inherited is nil unless an earlier process has started its only task.
func (sr *spanRunner) start(now time.Time, e scheduler.Start, inherited *handover.Script) {
	tasks := append([]protocol.Awarded{{Task: e.Task, Inputs: e.Inputs}}, e.Then...)
	j := sr.loop.jobs[e.Job]
	if j == nil || sr.life(j.plan.Manifest) != scheduler.Running {
		sr.loop.perform(now, sr.loop.worker.Drop(e.Job))
		for _, t := range tasks {
			sr.loop.perform(now, sr.loop.worker.Ended(now, e.Job, t.Task, 0))
		}
		sr.loop.worker.Told(e.Job, protocol.AwardedKeys(tasks)...)
		return
	}
	s := &span{job: e.Job, manifest: j.plan.Manifest, todo: make([]startedTask, len(tasks)), done: make([]executor.Outcome, 0, len(tasks))}
	for i, t := range tasks {
		ctx, cancel := context.WithCancelCause(sr.Group.Context())
		s.todo[i] = startedTask{Awarded: t, span: s, ctx: ctx, cancel: cancel}
		sr.running[jobTask{e.Job, t.Task}] = &s.todo[i]
		sr.superviseReplica(&s.todo[i])
	}
	first, w := &s.todo[0], task.Work{Job: s.job, Manifest: s.manifest, Grant: sr.grantOf(j, e), Scratch: sr.scratchOf(j)}
	if s.manifest.Traits().Scripts && len(s.manifest.Stages[e.Task.Stage].Steps) > 0 { // a script is a span by itself
		first.handover = handover.NewRun(inherited)
		w.Handover = first.handover
	}
	w.Failed, w.MayMove = e.Failed, e.MayMove
	w.GivenUp = j.plan.WhyGivenUp(e.Task) // a suspect is a span by itself
	w.Yield = func(k protocol.Key) {
		sr.loop.Post(sr.Group.Context(), func(now time.Time) { sr.loop.perform(now, sr.loop.worker.Yield(now, s.job, k)) })
	}
	w.Lend = sr.lender(s, sr.loop.worker.Lend)
	w.BackOff = sr.lender(s, sr.loop.worker.BackOff)
	sr.loop.background(func(context.Context) func(time.Time) {
		for t := first; t != nil; {
			w.Task, w.Inputs = t.Task, t.Inputs
			observer := sr.preparing.Begin(s.job)
			w.Observer = observer
			outcome := sr.executor.Run(t.ctx, w)
			observer.End()
			t = s.advance(outcome)
		}
		return func(now time.Time) { sr.collect(now, s) }
	})
	sr.loop.perform(now, j.coordinator.Object(now, witness{sr.loop, e.Job})) // the task may have failed here before
}

// lender returns the function with which a task of a span tells the worker that it begins or ends a wait.
func (sr *spanRunner) lender(s *span, tell func(time.Time, protocol.CID, protocol.Key, bool) []scheduler.Effect) func(protocol.Key, bool) {
	return func(k protocol.Key, waits bool) {
		sr.loop.Post(sr.Group.Context(), func(now time.Time) {
			sr.collect(now, s) // the rest of the span must not wait with it
			sr.loop.perform(now, tell(now, s.job, k, waits))
		})
	}
}

// errPreempted is the cause with which a script is canceled when it gives way to other work.
var errPreempted = fmt.Errorf("it gave way to other work: %w", context.Canceled)

// stop cancels a task, and tells it whether it will run again.
func (sr *spanRunner) stop(e scheduler.Stop) {
	switch t := sr.running[jobTask{e.Job, e.Task}]; {
	case t == nil:
	case t.replica != nil:
		t.replica.Stop()
	case e.Preempted:
		t.cancel(errPreempted)
	case t.span.manifest.Traits().Scripts && sr.loop.worker.Superseded(e.Job, e.Task):
		t.cancel(task.ErrSuperseded)
	case t.span.manifest.Traits().Scripts && sr.loop.worker.Dropped(e.Job, e.Task):
		t.cancel(task.ErrDropped)
	case sr.loop.jobs[e.Job] != nil && sr.loop.jobs[e.Job].plan.IsCanceled():
		t.cancel(scope.ErrCanceled)
	default:
		t.cancel(nil)
	}
}

// isBusy reports whether a run of a job has not been collected yet.
func (sr *spanRunner) isBusy(job protocol.CID) bool {
	for t := range sr.running {
		if t.job == job {
			return true
		}
	}
	return false
}

// collect takes back the tasks of a span that have not begun, publishes its failures, and
// passes its results to the executor to be reported.
func (sr *spanRunner) collect(now time.Time, s *span) {
	if !s.manifest.Service.IsZero() {
		sr.collectReplica(now, s)
		return
	}
	forget := func(k protocol.Key) (canceled bool) {
		t := sr.running[jobTask{s.job, k}]
		delete(sr.running, jobTask{s.job, k})
		defer t.cancel(nil)
		return t.ctx.Err() != nil
	}
	done, todo := s.cut()
	stops := map[protocol.Key]protocol.Interruption{}
	for i := range done {
		o := &done[i]
		ctx := sr.running[jobTask{s.job, o.Receipt.Task}].ctx
		if !task.IsDropped(ctx) {
			o.Report = ""
		}
		if s.manifest.Traits().Scripts {
			stops[o.Receipt.Task] = protocol.Interruption{
				Superseded:  sr.loop.worker.Superseded(s.job, o.Receipt.Task),
				Preempted:   errors.Is(context.Cause(ctx), errPreempted),
				PreemptedBy: sr.loop.worker.PreemptedBy(s.job, o.Receipt.Task),
			}
		}
		if o.Canceled = forget(o.Receipt.Task); o.Peak > 0 && !o.Canceled {
			sr.loop.worker.Measured(s.job, o.Receipt.Task, o.Peak)
		}
		sr.loop.perform(now, sr.loop.worker.Ended(now, s.job, o.Receipt.Task, o.Receipt.Took))
	}
	if len(todo) > 1 {
		for _, t := range todo[1:] {
			forget(t.Task)
		}
		sr.loop.perform(now, sr.loop.worker.Recalled(now, s.job, todo[0].Task))
	}
	j := sr.loop.jobs[s.job]
	results, uncommitted := done[:0], j != nil && j.plan.Uncommitted() && sr.Cluster.IsLocal(j.home)
	for _, o := range done {
		o.Uncommitted = uncommitted
		switch {
		case o.Canceled:
			sr.publishInterruption(now, j, o, stops[o.Receipt.Task])
			o.Release()
			sr.loop.worker.Told(s.job, o.Receipt.Task)
		case o.Failure != nil:
			sr.loop.worker.Failed(now, s.job, o.Failure)
			sr.publishFailure(now, s.job, o.Failure)
		default:
			o.Join = joinOf(j, &o.Receipt)
			results = append(results, o)
		}
	}
	if len(results) > 0 {
		results[len(results)-1].Last = len(sr.running) == 0
		sr.executor.Enqueue(results)
	}
}

// joinOf returns the receipt that a result implies, or nil. The job may be nil.
func joinOf(j *job, r *protocol.Receipt) *protocol.Receipt {
	if j == nil {
		return nil
	}
	if join, ok := j.plan.JoinOf(r); ok {
		return &join
	}
	return nil
}

// ReportReceipts implements executor.Reporter.
func (sr *spanRunner) ReportReceipts(ctx context.Context, job protocol.CID, receipts []ledger.Receipt, recorded func()) {
	sr.loop.Post(ctx, func(now time.Time) {
		sr.publishReceipts(now, job, receipts)
		recorded()
	})
}

// ReportFailure implements executor.Reporter.
func (sr *spanRunner) ReportFailure(ctx context.Context, job protocol.CID, run *protocol.Failure) {
	sr.loop.Post(ctx, func(now time.Time) { sr.publishFailure(now, job, run) })
}

func (sr *spanRunner) publishFailure(now time.Time, job protocol.CID, run *protocol.Failure) {
	sr.Logger.Info("task failed", "job", job, "task", run.Task, "kind", run.Kind, "error", run.Text)
	sr.loop.publish(now, protocol.Fact{Job: job, Kind: protocol.FailedRun, Run: run})
	sr.loop.worker.Told(job, run.Task)
}

// publishInterruption records the log and the report of a run that was stopped. Of the runs that have merely lost
// against another, it records only scripts, but those even if they have left nothing, like preempted runs.
// The argument how says only whether the run was superseded or preempted.
func (sr *spanRunner) publishInterruption(now time.Time, j *job, o executor.Outcome, how protocol.Interruption) {
	if j == nil {
		return
	}
	r, fact := &o.Receipt, j.plan.Ended()
	lost := j.plan.HasResult(r.Task)
	if lost || fact != nil && fact.Kind == protocol.Final {
		how.Superseded = o.Manifest.Traits().Scripts
	}
	left := slices.DeleteFunc([]protocol.CID{r.Log, o.Report}, func(c protocol.CID) bool { return !c.Defined() })
	alwaysRecorded := how.Superseded || how.Preempted
	if !alwaysRecorded && (lost || len(left) == 0) {
		return
	}

	why := "its node was paused, drained or stopped"
	switch {
	case how.Superseded:
		why = "another run of the task was preferred"
	case how.Preempted:
		why = "it gave way to other work"
	case j.plan.IsCanceled():
		why = "the job was cancelled"
	case sr.life(o.Manifest) > scheduler.Running:
		why = "the job expired"
	case fact != nil:
		why = "the job ended"
	case o.Report.Defined():
		why = "the task was cancelled"
	case o.Manifest.Ranks.Nodes > 1:
		why = "the node of a rank was paused, drained, stopped or lost"
	}
	j.resendUntil = now.Add(resendFor) // a grace period can be longer
	cut := &protocol.Interruption{
		Task: r.Task, Took: r.Took, Log: r.Log, Report: o.Report,
		Superseded: how.Superseded, Preempted: how.Preempted, PreemptedBy: how.PreemptedBy,
	}
	sr.loop.publish(now, protocol.Fact{Job: r.Job, Kind: protocol.Interrupted, Text: why, Cut: cut})
	if targets := sr.Cluster.Others(j.coordinator.Stewards()); o.Manifest.Copies > 1 && len(left) > 0 {
		q := &protocol.Hold{Roots: left, Sources: []peer.ID{sr.id}, Job: r.Job, Class: protocol.SpaceCopy}
		sr.Group.Run(func(ctx context.Context) { sr.Replicas.Offer(ctx, targets, 1, q, 0) })
	}
}

// publishReceipts adds this node's receipts to the ledger and sends them to the coordinators.
func (sr *spanRunner) publishReceipts(now time.Time, id protocol.CID, receipts []ledger.Receipt) {
	j, b := sr.loop.jobs[id], ledger.Batch{Receipts: receipts}
	if j != nil {
		sr.loop.add(now, j, b)
		if j.plan.Ledger.Overflowed() { // this node holds the results, so it keeps their receipts
			sr.loop.writer.write(j, b)
		}
	}
	tasks := make([]protocol.Key, len(receipts))
	for i, r := range receipts {
		tasks[i] = r.Body.Task
	}
	sr.loop.worker.Told(id, tasks...) // even if the job has been removed
	if j != nil {
		sr.loop.forward(now, j, b)
		sr.loop.confirmOwn(now, j)
	}
}
