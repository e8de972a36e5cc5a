package backlog

import "time"

const (
	// maxPerTick bounds the jobs that one Tick ranks, and those that it wakes, to a few milliseconds of work.
	maxPerTick = 4096
	// quietLead is how long before a start time a node expects heartbeats from the job's leader. The leader begins
	// twice as early, which covers the error of its clock.
	quietLead = 2 * time.Minute
)

// Tick finds the leaders that have been silent for wait, ranks some of the jobs whose leaders may have changed, and
// wakes those whose time has come. At is the mesh's time. It reports whether this node leads other jobs from now on.
func (b *Backlog) Tick(now, at time.Time, wait time.Duration) (changed bool) {
	if b.isQuiet(at, quietLead) {
		b.leaders.expectSilence(now)
	}
	if changed = b.leaders.findSilent(now, wait); changed {
		b.unranked = len(b.parked)
	}

	micros := at.UnixMicro()
	for i := 0; i < maxPerTick && b.unranked > 0; i++ {
		b.unranked--
		b.rank(micros, b.parked[b.unranked])
	}
	for i := 0; i < maxPerTick && b.timers.Len() > 0 && b.timers.first().timer <= micros; i++ {
		b.place(micros, b.timers.first())
	}
	return changed
}

// Busy reports whether a Tick has work left, or must watch for silent leaders.
func (b *Backlog) Busy(at time.Time) bool { return b.unranked > 0 || !b.isQuiet(at, 2*quietLead) }

// IsRanking reports whether some jobs may be in the queues of the wrong node.
func (b *Backlog) IsRanking() bool { return b.unranked > 0 }

// isQuiet reports whether no parked job can start within some time.
func (b *Backlog) isQuiet(at time.Time, within time.Duration) bool {
	if b.dormant < len(b.parked) {
		return false
	}
	return b.timers.Len() == 0 || b.timers.first().timer > at.Add(within).UnixMicro()
}

// rank finds the coordinators of a parked job, and places it.
func (b *Backlog) rank(at int64, e *entry) {
	b.leaders.rank(e)
	b.place(at, e)
}

// place puts a parked job where it belongs at the given time, and sets its timer.
func (b *Backlog) place(at int64, e *entry) {
	if e.until != 0 && e.until <= at {
		b.wake(e)
	}
	if e.state == asleep && e.until == 0 && b.after.byJob[e] == nil {
		e.state = aside
	}

	leads := e.group != nil && b.leaders.leads(e.group)
	switch {
	case leads && e.state == aside:
		b.queues.enter(e)
	case !leads && e.state == queued:
		b.queues.leave(e)
	}

	timer := e.until
	switch {
	case !leads:
	case e.review <= at:
		b.visit(e)
	case timer == 0 || e.review < timer:
		timer = e.review
	}
	b.setTimer(e, timer)
}

// setTimer sets when an entry is placed again, or with 0 that it is not.
func (b *Backlog) setTimer(e *entry, timer int64) {
	if timer == e.timer {
		return
	}
	if e.timer != 0 {
		b.timers.remove(e)
	}
	e.timer = timer
	if timer != 0 {
		b.timers.push(e)
	}
}
