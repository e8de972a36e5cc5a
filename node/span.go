package node

import (
	"context"
	"sync"
	"time"

	"github.com/meshnode/meshnode/internal/exec/task"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// span is tasks that one goroutine runs one behind another, in one slot; a long task is a
// span by itself. The loop hears of their ends together, unless it recalls the span.
type span struct {
	job      protocol.CID
	manifest *protocol.Manifest

	mu   sync.Mutex
	todo []started // the first of them runs
	done []ended   // of which the loop has not heard
}

// started is a task of a span.
type started struct {
	protocol.Awarded
	span   *span
	ctx    context.Context // ends when the task is called off, also before it has begun
	cancel context.CancelFunc
}

// advance notes the end of the task that runs, and returns the next one, or nil.
func (s *span) advance(e ended) *started {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.done, s.todo = append(s.done, e), s.todo[1:]
	if len(s.todo) == 0 {
		return nil
	}
	return &s.todo[0]
}

// cut has no more tasks begin. It returns those that have ended, and the others, of which
// the first runs.
func (s *span) cut() (done []ended, todo []started) {
	s.mu.Lock()
	defer s.mu.Unlock()
	done, todo = s.done, s.todo
	s.done, s.todo = nil, s.todo[:min(1, len(s.todo))]
	return done, todo
}

// begin runs a span.
func (l *loop) begin(now time.Time, e scheduler.Start) {
	tasks := append([]protocol.Awarded{{Task: e.Task, Inputs: e.Inputs}}, e.Then...)
	j := l.jobs[e.Job]
	if j == nil || scheduler.LifeOf(j.plan.Manifest, l.n.absolute()) != scheduler.Running {
		l.halt(now, e.Job)
		for _, t := range tasks {
			l.perform(now, l.worker.Ended(now, e.Job, t.Task, 0))
		}
		l.worker.Told(e.Job, protocol.AwardedKeys(tasks)...)
		return
	}
	s := &span{job: e.Job, manifest: j.plan.Manifest, todo: make([]started, len(tasks)), done: make([]ended, 0, len(tasks))}
	for i, t := range tasks {
		ctx, cancel := context.WithCancel(l.n.ctx)
		s.todo[i] = started{t, s, ctx, cancel}
		l.running[jobTask{e.Job, t.Task}] = &s.todo[i]
	}
	first := &s.todo[0]
	l.n.wg.Go(func() {
		for t := first; t != nil; {
			t = s.advance(l.n.work(t.ctx, task.Work{Job: s.job, Manifest: s.manifest, Task: t.Task, Inputs: t.Inputs}))
		}
		l.post(l.n.ctx, func(now time.Time) { l.collect(now, s) })
	})
}

// jobTask names a task among those of all jobs.
type jobTask struct {
	job  protocol.CID
	task protocol.Key
}

// collect takes what has ended of a span, and takes back what has not begun.
func (l *loop) collect(now time.Time, s *span) {
	done, todo := s.cut()
	for i := range done {
		e := &done[i]
		e.calledOff = l.letGo(s.job, e.receipt.Task)
		l.perform(now, l.worker.Ended(now, s.job, e.receipt.Task, e.receipt.Took))
	}
	if len(todo) > 1 {
		for _, t := range todo[1:] {
			l.letGo(s.job, t.Task)
		}
		l.perform(now, l.worker.Recalled(now, s.job, todo[0].Task))
	}
	l.conclude(now, done)
}

// letGo forgets a task that was started, and reports whether it was called off.
func (l *loop) letGo(job protocol.CID, k protocol.Key) (calledOff bool) {
	t := l.running[jobTask{job, k}]
	delete(l.running, jobTask{job, k})
	defer t.cancel()
	return t.ctx.Err() != nil
}

// conclude states the runs that failed, and hands what the others gave to the signer.
func (l *loop) conclude(now time.Time, done []ended) {
	gave := done[:0]
	for _, e := range done {
		switch {
		case e.calledOff:
			l.worker.Told(e.receipt.Job, e.receipt.Task)
		case e.failure != nil:
			l.failed(now, e.receipt.Job, e.failure)
		default:
			gave = append(gave, e)
		}
	}
	if len(gave) == 0 {
		return
	}
	gave[len(gave)-1].last = len(l.running) == 0
	l.n.wg.Go(func() { // the signer may be waiting for the loop
		select {
		case l.n.finished <- gave:
		case <-l.n.ctx.Done():
		}
	})
}

// failed states that a run failed.
func (l *loop) failed(now time.Time, job protocol.CID, run *protocol.Failure) {
	l.n.log.Info("task failed", "job", job, "task", run.Task, "kind", run.Kind, "error", run.Text)
	l.state(now, protocol.Fact{Job: job, Kind: protocol.FailedRun, At: now, Run: run})
	l.worker.Told(job, run.Task)
}
