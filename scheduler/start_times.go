package scheduler

import (
	"slices"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

const (
	// wakeLead is how long before a start time the coordinators exchange heartbeats again. It covers
	// wakeWait, and the error of a clock that is not corrected.
	wakeLead = wakeWait + maxSkew
	// wakeWait is how long a coordinator decides nothing after it was dormant. A jump of its clock may have
	// woken it, and a node compares that with its peers' within a minute.
	wakeWait = 90 * time.Second
)

// Dormant reports whether this node has nothing to do for the job until shortly before a start time. The
// caller may then leave the job out of its heartbeats, and announce it seldom. A dormant coordinator does
// not take over from a silent one, but only from one that has left its view.
func (s *Steward) Dormant() bool {
	if !s.Resting() {
		return false
	}
	hasStartTime := !s.plan.Manifest.Schedule.IsZero()
	return s.dormant || hasStartTime && !slices.Contains(s.role.coordinators, s.self)
}

// noteDormancy decides whether the job is dormant. It must precede any change of the role.
func (s *Steward) noteDormancy(now time.Time) {
	wasDormant := s.dormant
	start := s.controller.idleUntil(now)
	s.dormant = !start.IsZero() && start.Sub(s.clock.at(now)) > wakeLead
	switch {
	case s.dormant:
		s.role.expectSilence(now)
		s.wakesUntil = time.Time{}
	case wasDormant:
		s.wakesUntil = now.Add(wakeWait)
	}
}

// awaitStart is run for a job that rests until a start time.
func (b *batch) awaitStart(start time.Time) ([]Effect, wait) {
	return b.placer.giveUp(), waitUntil(start)
}

func waitUntil(start time.Time) wait {
	return wait{"it waits until " + start.UTC().Format(time.RFC3339), protocol.CauseStartTime}
}

// delayedBatch is the controller of scripts that have one start time.
type delayedBatch struct{ *batch }

func (d *delayedBatch) run(now time.Time) ([]Effect, wait) {
	reachedElsewhere := d.plan.Done() > 0 // by another coordinator's clock
	if start := d.nextStart(now); !start.IsZero() && d.claims.empty() && !reachedElsewhere {
		return d.awaitStart(start)
	}
	return d.batch.run(now)
}

func (d *delayedBatch) idleUntil(now time.Time) time.Time {
	if start := d.nextStart(now); !start.IsZero() && d.claims.empty() {
		return start
	}
	return d.batch.idleUntil(now)
}

func (d *delayedBatch) describe(now time.Time, st *protocol.JobState) {
	if !st.State.Ended() {
		st.Schedule.Next = d.nextStart(now)
	}
}

// nextStart returns the start time if it lies ahead, and otherwise the zero time.
func (d *delayedBatch) nextStart(now time.Time) time.Time {
	if begin := d.plan.Manifest.Schedule.Begin; d.clock.at(now).Before(begin) {
		return begin
	}
	return time.Time{}
}
