package scheduler

import (
	"time"

	"github.com/meshnode/meshnode/protocol"
)

// throttle returns those ready tasks of one stage that may be offered now. It enforces the job's
// concurrency limit, and offers one task at a time if the job requests a delay between tasks. It
// applies only to tasks that run programs. Two active coordinators, or a worker whose heartbeats
// are lost, may briefly exceed the limit.
func (a *auction) throttle(now time.Time, keys []protocol.Key) []protocol.Key {
	p := &a.plan.Manifest.Policy
	if len(keys) == 0 || len(a.plan.Manifest.Stages[keys[0].Stage].Steps) == 0 {
		return keys
	}
	if p.Delay > 0 {
		if now.Sub(a.offers.lastAward) < p.Delay || len(a.offers.open) > 0 {
			return nil
		}
		keys = keys[:1]
	}
	if p.AtOnce > 0 {
		keys = first(max(0, p.AtOnce-a.busy()), keys)
	}
	return keys
}

// busy counts the claimed or offered tasks that run programs.
func (a *auction) busy() int {
	n := 0
	program := func(k protocol.Key) {
		if len(a.plan.Manifest.Stages[k.Stage].Steps) > 0 {
			n++
		}
	}
	for k := range a.claims.primary.of {
		if !a.plan.isDone(k) {
			program(k)
		}
	}
	for k := range a.claims.backup.of {
		program(k)
	}
	for _, o := range a.offers.open {
		for _, k := range o.keys {
			program(k)
		}
	}
	return n
}

// windDown lets the running tasks of a stopped job finish and starts no more.
func (s *Steward) windDown(now time.Time) []Effect {
	s.waiting = "it was stopped: running tasks will finish, and no more will start"
	s.waitingCause = protocol.CauseOther
	out := s.dropOffers()
	out = append(out, s.claims.expire(now)...)
	return append(out, s.judge.endStopped(now)...)
}

// Unqueue drops a job's queued tasks, so that no more of them start.
func (w *Worker) Unqueue(job protocol.CID) []Effect {
	w.Drop(job) // discard the Stop effects, so that running tasks continue
	return w.recall(func(x *workItem) bool { return x.job == job })
}
