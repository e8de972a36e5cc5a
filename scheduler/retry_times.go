package scheduler

import (
	"fmt"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

// A short delay between two attempts is a coordinator's soft state. One that a job or its function has chosen may last
// for days, so the worker records its end in the ledger; see protocol.Failure.NotBefore. Every coordinator then treats
// that as a start time, and the job costs nothing until shortly before.
// A new job for each attempt would instead change the call's ID, and have to pass its key on every time.

// NotBefore returns the time by the mesh's clock before which task k must not run again, or the zero time.
func (p *Plan) NotBefore(k protocol.Key) (latest time.Time) {
	for _, s := range p.Ledger.facts.runs[k] {
		if at := s.open.Run.NotBefore; at.After(latest) {
			latest = at
		}
	}
	return latest
}

// backsOffUntil returns the task whose next attempt is due first, and when. It returns the zero time if some task
// may run at the given time.
func (p *Plan) backsOffUntil(at time.Time) (first protocol.Key, due time.Time) {
	for k := range p.Ledger.facts.runs {
		until := p.NotBefore(k)
		backsOff := until.After(at) && !p.closed(k) && !p.isDone(k)
		if backsOff && isSooner(k, until, first, due) {
			first, due = k, until
		}
	}
	mustWait := func(k protocol.Key) bool { return p.closed(k) || p.NotBefore(k).After(at) }
	if due.IsZero() || len(p.Ready(1, mustWait)) > 0 {
		return protocol.Key{}, time.Time{}
	}
	return first, due
}

// isSooner reports whether task k is due before another one, whose time is zero if it does not exist.
func isSooner(k protocol.Key, due time.Time, other protocol.Key, otherDue time.Time) bool {
	if due.Equal(otherDue) {
		return k.Compare(other) < 0
	}
	return otherDue.IsZero() || due.Before(otherDue)
}

// awaitAttempt returns the wait of task k, which has used some attempts, until a time by the mesh's clock.
func (p *Plan) awaitAttempt(k protocol.Key, spent int, due time.Time) wait {
	if spent == 0 {
		const format = "the process of a node keeps ending while it runs task %s; the next run is due at %s"
		return wait{fmt.Sprintf(format, k, due.UTC().Format(time.RFC3339)), protocol.CauseOther}
	}
	const format = "task %s has failed; attempt %d of %d is due at %s"
	tries := max(1, p.Manifest.Policy.Tries)
	return wait{fmt.Sprintf(format, k, spent+1, tries, due.UTC().Format(time.RFC3339)), protocol.CauseOther}
}

// dueAt returns when task k may run again by this node's clock, or the zero time.
func (r *retries) dueAt(now time.Time, k protocol.Key) time.Time {
	due, hasFailed := r.attempts[k]
	if !hasFailed {
		return due
	}
	if at, notBefore := r.clock.at(now), r.plan.NotBefore(k); notBefore.After(at) && notBefore.Sub(at) > due.Sub(now) {
		return now.Add(notBefore.Sub(at))
	}
	return due
}

// nextAttempt returns the failed task that is due next, and when. It returns the zero time if none awaits its time.
func (r *retries) nextAttempt(now time.Time) (first protocol.Key, due time.Time) {
	for k := range r.attempts {
		if at := r.dueAt(now, k); at.After(now) && isSooner(k, at, first, due) {
			first, due = k, at
		}
	}
	return first, due
}
