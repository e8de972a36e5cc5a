package engine

import (
	"context"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/exec/task"
	"github.com/meshnode/meshnode/internal/job/ledger"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// span is a sequence of tasks that one goroutine runs in one slot. A long task is a span by itself.
// The loop learns of all their outcomes at once, unless it recalls the span.
type span struct {
	job      protocol.CID
	manifest *protocol.Manifest

	mu   sync.Mutex
	todo []startedTask // the first is running
	done []outcome     // not yet collected by the loop
}

// startedTask is a task in a span.
type startedTask struct {
	protocol.Awarded
	span   *span
	ctx    context.Context // lets the loop cancel the task, even before it begins
	cancel context.CancelFunc
}

// jobTask identifies a task among those of all jobs.
type jobTask struct {
	job  protocol.CID
	task protocol.Key
}

// advance records the outcome of the running task, and returns the next task or nil.
func (s *span) advance(o outcome) *startedTask {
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
func (s *span) cut() (done []outcome, todo []startedTask) {
	s.mu.Lock()
	defer s.mu.Unlock()
	done, todo = s.done, s.todo
	s.done = nil
	s.todo = s.todo[:min(1, len(s.todo))]
	return done, todo
}

func (l *loop) startSpan(now time.Time, e scheduler.Start) {
	tasks := append([]protocol.Awarded{{Task: e.Task, Inputs: e.Inputs}}, e.Then...)
	j := l.jobs[e.Job]
	if j == nil || l.life(j.plan.Manifest) != scheduler.Running {
		l.perform(now, l.worker.Drop(e.Job))
		for _, t := range tasks {
			l.perform(now, l.worker.Ended(now, e.Job, t.Task, 0))
		}
		l.worker.Told(e.Job, protocol.AwardedKeys(tasks)...)
		return
	}
	s := &span{job: e.Job, manifest: j.plan.Manifest, todo: make([]startedTask, len(tasks)), done: make([]outcome, 0, len(tasks))}
	for i, t := range tasks {
		ctx, cancel := context.WithCancel(l.Group.Context())
		s.todo[i] = startedTask{t, s, ctx, cancel}
		l.running[jobTask{e.Job, t.Task}] = &s.todo[i]
	}
	first, w := &s.todo[0], task.Work{Job: s.job, Manifest: s.manifest, Grant: l.grantOf(j, e), Scratch: l.scratchOf(j)}
	w.Failed, w.MayMove = e.Failed, e.MayMove
	w.Yield = func(k protocol.Key) {
		l.post(l.Group.Context(), func(now time.Time) { l.perform(now, l.worker.Yield(now, s.job, k)) })
	}
	l.background(func(context.Context) func(time.Time) {
		for t := first; t != nil; {
			w.Task, w.Inputs = t.Task, t.Inputs
			t = s.advance(l.executor.run(t.ctx, w))
		}
		return func(now time.Time) { l.collectSpan(now, s) }
	})
}

// collectSpan takes back the tasks of a span that have not begun, publishes its failures, and
// passes its results to the executor to be reported.
func (l *loop) collectSpan(now time.Time, s *span) {
	forget := func(k protocol.Key) (canceled bool) {
		t := l.running[jobTask{s.job, k}]
		delete(l.running, jobTask{s.job, k})
		defer t.cancel()
		return t.ctx.Err() != nil
	}
	done, todo := s.cut()
	for i := range done {
		o := &done[i]
		if o.canceled = forget(o.receipt.Task); o.peak > 0 && !o.canceled {
			l.worker.Measured(s.job, o.receipt.Task, o.peak)
		}
		l.perform(now, l.worker.Ended(now, s.job, o.receipt.Task, o.receipt.Took))
	}
	if len(todo) > 1 {
		for _, t := range todo[1:] {
			forget(t.Task)
		}
		l.perform(now, l.worker.Recalled(now, s.job, todo[0].Task))
	}
	j := l.jobs[s.job]
	results, uncommitted := done[:0], j != nil && j.plan.Uncommitted() && l.Cluster.IsLocal(j.home)
	for _, o := range done {
		o.uncommitted = uncommitted
		switch {
		case o.canceled:
			o.release()
			l.publishInterruption(now, j, o)
			l.worker.Told(s.job, o.receipt.Task)
		case o.failure != nil:
			l.worker.Failed(now, s.job, o.failure)
			l.publishFailure(now, s.job, o.failure)
		default:
			results = append(results, o)
		}
	}
	if len(results) > 0 {
		results[len(results)-1].last = len(l.running) == 0
		l.executor.enqueue(results)
	}
}

func (l *loop) publishFailure(now time.Time, job protocol.CID, run *protocol.Failure) {
	l.Logger.Info("task failed", "job", job, "task", run.Task, "kind", run.Kind, "error", run.Text)
	l.publish(now, protocol.Fact{Job: job, Kind: protocol.FailedRun, Run: run})
	l.worker.Told(job, run.Task)
}

// publishInterruption records the log of a run that was stopped, unless it merely lost against another.
func (l *loop) publishInterruption(now time.Time, j *job, o outcome) {
	r := &o.receipt
	if j == nil || !r.Log.Defined() || j.plan.HasResult(r.Task) {
		return
	}
	why := "its node was paused, drained or stopped"
	switch fact := j.plan.Ended(); {
	case fact != nil && fact.Kind == protocol.Cancelled:
		why = "the job was cancelled"
	case l.life(o.manifest) > scheduler.Running:
		why = "the job expired"
	case fact != nil:
		why = "the job ended"
	}
	j.resendUntil = now.Add(resendFor) // a grace period can be longer
	l.publish(now, protocol.Fact{Job: r.Job, Kind: protocol.Interrupted, Text: why, Cut: &protocol.Interruption{Task: r.Task, Took: r.Took, Log: r.Log}})
	if targets := l.Cluster.Others(j.coordinator.Stewards()); o.manifest.Copies > 1 {
		q := &protocol.Hold{Roots: []protocol.CID{r.Log}, Sources: []peer.ID{l.id}, Job: r.Job, Class: protocol.SpaceCopy}
		l.Group.Run(func(ctx context.Context) { l.Replicas.Offer(ctx, targets, 1, q) })
	}
}

// publishReceipts adds this node's receipts to the ledger and sends them to the coordinators.
func (l *loop) publishReceipts(now time.Time, id protocol.CID, receipts []ledger.Receipt) {
	j, b := l.jobs[id], ledger.Batch{Receipts: receipts}
	if j != nil {
		if l.add(now, j, b); j.plan.Ledger.Overflowed() { // this node holds the results, so it keeps their receipts
			l.write(j, b)
		}
	}
	tasks := make([]protocol.Key, len(receipts))
	for i, r := range receipts {
		tasks[i] = r.Body.Task
	}
	l.worker.Told(id, tasks...) // even if the job has been removed
	if j != nil {
		l.forward(now, j, b)
	}
}
