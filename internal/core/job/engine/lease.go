package engine

import (
	"errors"
	"time"

	"github.com/meshnode/meshnode/internal/core/task"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

var errNoLease = errors.New("too many callers are waiting for the resources of this node")

// Lease is a claim on memory, GPUs and named resources by a program that answers calls. It lasts
// while the program's slot comes and goes. It implements calls.Lease.
type Lease struct {
	slot  *Slot
	needs protocol.Needs
}

// NewLease returns a lease that has not been requested yet. It also sets the size of the slot.
func (s *Slot) NewLease(needs protocol.Needs) *Lease { return &Lease{s, needs} }

// Ask implements calls.Lease.
func (e *Lease) Ask() (<-chan struct{}, error) {
	return e.slot.ask(errNoLease, func(w *scheduler.Worker, now time.Time) ([]scheduler.Effect, bool) {
		return w.AskLease(now, e.slot.id, e.slot.caller, e.needs)
	})
}

// Wanted implements calls.Lease. A process is never asked to exit.
func (e *Lease) Wanted(idle bool) (wanted bool) {
	s := e.slot
	s.loop.Do(s.loop.Group.Context(), func(now time.Time) { wanted = !s.immediate && s.loop.worker.LeaseWanted(now, s.id, idle) })
	return wanted
}

// Give implements calls.Lease.
func (e *Lease) Give() { e.slot.give((*scheduler.Worker).EndLease) }

// Grant returns what the slot's lease holds, if it has one.
func (s *Slot) Grant() (g task.Grant) {
	s.loop.Do(s.loop.Group.Context(), func(time.Time) { g.GPUs, g.Memory = s.loop.worker.Leased(s.id) })
	if !s.immediate { // a process cannot be retried
		g.MemoryCeiling = s.loop.Cluster.Capabilities().Memory
	}
	return g
}

// grantOf returns what the worker has reserved for a span of tasks.
func (sr *spanRunner) grantOf(j *job, e scheduler.Start) task.Grant {
	m := j.plan.Manifest
	g := task.Grant{GPUs: e.GPUs, Memory: e.Memory}
	if !m.Policy.Once { // this node may be borrowed, and then is not among the candidates
		g.MemoryCeiling = max(sr.Cluster.Capabilities().Memory, scheduler.MemoryCeiling(m, e.Task.Stage, sr.loop.members.candidates(j)))
	}
	if m.Preemptible() {
		g.Preemptible = preemptibleRun{sr.loop, jobTask{e.Job, e.Task}}
	}
	return g
}

// preemptibleRun implements resource.Preemptible.
type preemptibleRun struct {
	loop *loop
	jobTask
}

func (r preemptibleRun) GiveWay() {
	l := r.loop
	l.Do(l.Group.Context(), func(now time.Time) { l.perform(now, l.worker.GiveWay(now, r.job, r.task)) })
}
