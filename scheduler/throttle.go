package scheduler

import (
	"time"

	"github.com/meshnode/meshnode/protocol"
)

// stoppedFor is for how long nothing of a stopped job may be claimed before the
// job ends: an award that was on its way shows up as a claim by then.
const stoppedFor = awardGrace + protocol.PingEvery

// throttle is which of ready tasks, of one stage, may be offered now: as many as
// the job's policy lets run at once, and one at a time where it wants a delay
// between them. It bounds what runs programs. Two stewards that act at once, or a
// worker that goes on while it is not heard, may exceed it for a moment.
func (s *Steward) throttle(now time.Time, keys []protocol.Key) []protocol.Key {
	p := &s.plan.Manifest.Policy
	if len(keys) == 0 || len(s.plan.Manifest.Stages[keys[0].Stage].Steps) == 0 {
		return keys
	}
	if p.Delay > 0 {
		if now.Sub(s.begun) < p.Delay || len(s.offers) > 0 {
			return nil
		}
		keys = keys[:1]
	}
	if p.AtOnce > 0 {
		keys = first(max(0, p.AtOnce-s.busy()), keys)
	}
	return keys
}

// busy counts the tasks of programs that are claimed or asked about.
func (s *Steward) busy() int {
	n := 0
	program := func(k protocol.Key) {
		if len(s.plan.Manifest.Stages[k.Stage].Steps) > 0 {
			n++
		}
	}
	for k := range s.claims.of {
		if !s.plan.isDone(k) {
			program(k)
		}
	}
	for k := range s.second.of {
		program(k)
	}
	for _, o := range s.offers {
		for _, k := range o.keys {
			program(k)
		}
	}
	return n
}

// windDown lets what runs of a stopped job go on to its end, and begins nothing
// more; the job ends when nothing has run for a moment.
func (s *Steward) windDown(now time.Time) []Effect {
	s.waiting = "it was stopped: what runs goes on to its end, and nothing more begins"
	out := s.dropOffers()
	out = append(out, s.expire(now)...)
	if running, queued := s.held(); running+queued > 0 || s.idle.IsZero() {
		s.idle = now
	}
	if now.Sub(s.idle) < stoppedFor {
		return out
	}
	text := "it was stopped before all of its tasks had run"
	if why := s.plan.Ledger.Fact(protocol.Stopped).Text; why != "" {
		text += ": " + why
	}
	return append(out, Conclude{Job: s.plan.Job, Text: text})
}

// Unqueue forgets a job's tasks that wait here: nothing more of it is to begin.
func (w *Worker) Unqueue(job protocol.CID) []Effect {
	w.Drop(job) // but what runs is not stopped
	return w.recall(func(x *work) bool { return x.job == job })
}
