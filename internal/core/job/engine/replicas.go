package engine

import (
	"context"
	"time"

	"github.com/meshnode/meshnode/internal/core/job/executor"
	"github.com/meshnode/meshnode/internal/core/job/service"
	"github.com/meshnode/meshnode/internal/core/task"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// ReplicaHost returns what supervises the replicas that run on this node.
func (e *Engine) ReplicaHost() *service.Host { return e.loop.spans.replicas }

// AddHook makes a hook surround each run of a task, inside the hooks that were added before. It must precede Run.
func (e *Engine) AddHook(h task.Hook) { e.loop.spans.executor.AddHook(h) }

// superviseReplica checks a task that is about to run, if it is a replica. The task is canceled when it is
// unhealthy or has drained.
func (sr *spanRunner) superviseReplica(t *startedTask) {
	job, m := t.span.job, t.span.manifest
	if m.Service.IsZero() {
		return
	}
	t.replica = sr.replicas.Add(job, m, t.Task)
	sr.loop.worker.SetReplica(job, t.Task, protocol.ReplicaStarting)
	report := func(state protocol.ReplicaState) {
		sr.loop.Post(t.ctx, func(time.Time) {
			if sr.running[jobTask{job, t.Task}] == t {
				sr.loop.worker.SetReplica(job, t.Task, state)
			}
		})
	}
	sr.Group.Go(func() {
		if why := t.replica.Supervise(t.ctx, report); why != "" {
			t.cancel(&task.Failed{Kind: protocol.FailTime, Text: why})
		}
		t.cancel(nil)
	})
}

// collectReplica is collect for a replica. Only a run that lasted until the job's end enters the ledger, so
// restarts do not make it grow.
func (sr *spanRunner) collectReplica(now time.Time, s *span) {
	done, _ := s.cut()
	for _, o := range done {
		key := jobTask{s.job, o.Receipt.Task}
		sr.running[key].cancel(nil)
		delete(sr.running, key)
		if o.Peak > 0 {
			sr.loop.worker.Measured(s.job, key.task, o.Peak)
		}
		sr.keepLog(now, o)
		sr.loop.perform(now, sr.loop.worker.EndReplica(now, s.job, key.task, o.Receipt.Took, o.Failure))
	}
}

// keepLog releases the outcome of a replica. That of a failed one stays protected until later ones displace it.
func (sr *spanRunner) keepLog(now time.Time, o executor.Outcome) {
	switch j := sr.loop.jobs[o.Receipt.Job]; {
	case j != nil && j.ended:
		sr.publishInterruption(now, j, o, protocol.Interruption{})
	case j != nil && o.Failure != nil:
		j.exitLogs = append(j.exitLogs, o.Release)
		j.releaseExitLogs(scheduler.KeptExits)
		return
	}
	o.Release()
}

// releaseExitLogs ends the protection of all but the latest logs of a service's failed replicas.
func (j *job) releaseExitLogs(keep int) {
	for len(j.exitLogs) > keep {
		j.exitLogs[0]()
		j.exitLogs = j.exitLogs[1:]
	}
}

// Services is the way to this node's coordinators of services. It implements control.Coordinators.
type Services struct{ loop *loop }

// Services returns the way to the coordinators of services.
func (e *Engine) Services() Services { return Services{e.loop} }

// Manifest returns the manifest of a job that is in memory, or nil.
func (s Services) Manifest(job protocol.CID) *protocol.Manifest { return s.loop.manifest(job) }

// withOpen calls f in the loop if a job is open, and then lets its coordinator act.
func (s Services) withOpen(ctx context.Context, id protocol.CID, f func(now time.Time, c *scheduler.Steward)) {
	s.loop.Do(ctx, func(now time.Time) {
		if j := s.loop.open.byID[id]; j != nil {
			f(now, j.coordinator)
			s.loop.tickJob(now, j)
		}
	})
}

// Demand records the open requests of a balancer.
func (s Services) Demand(ctx context.Context, job protocol.CID, from scheduler.Balancer, open int) {
	s.withOpen(ctx, job, func(now time.Time, c *scheduler.Steward) { c.Demand(now, from, open) })
}

// HandOver is like scheduler.Steward.HandOver.
func (s Services) HandOver(ctx context.Context, h scheduler.Handover, created time.Time) {
	s.withOpen(ctx, h.Job, func(now time.Time, c *scheduler.Steward) { s.loop.perform(now, c.HandOver(now, h, created)) })
}

// Updates returns the updates that this node actively coordinates.
func (s Services) Updates(ctx context.Context) (updates []service.Update) {
	s.loop.Do(ctx, func(time.Time) {
		for id, j := range s.loop.open.byID {
			for _, predecessor := range j.coordinator.Predecessors() {
				updates = append(updates, service.Update{Job: id, Predecessor: predecessor})
			}
		}
	})
	return updates
}

// ObservePredecessor is like scheduler.Steward.ObservePredecessor.
func (s Services) ObservePredecessor(ctx context.Context, job protocol.CID, st *protocol.JobState) (h *scheduler.Handover) {
	s.withOpen(ctx, job, func(now time.Time, c *scheduler.Steward) { h = c.ObservePredecessor(now, st) })
	return h
}
