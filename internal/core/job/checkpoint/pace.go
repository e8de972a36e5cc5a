package checkpoint

import (
	"time"

	"github.com/meshnode/meshnode/internal/base/backoff"
)

const (
	// A save that took t costs a rest of restFactor*t, at least minRest, and long enough to stay below maxRate
	// bytes a second. That bounds the load, and the old versions that await collection.
	restFactor = 2
	minRest    = 250 * time.Millisecond
	maxRate    = 4 << 20
	// followWithin is how soon after a save a change must begin to count as a further part of that checkpoint.
	followWithin = 10 * time.Second
)

// maxRetry is the longest pause after failures, each of which may have read or sent the whole checkpoint in vain.
const maxRetry = 2 * time.Minute

// saveRetry spaces the saves that fail in a row, and resendRetry the replications of a saved checkpoint.
var (
	saveRetry   = backoff.Policy{First: time.Second, Max: maxRetry}
	resendRetry = backoff.Policy{First: maintainEvery, Max: maxRetry}
)

// retries spaces the attempts that fail in a row. Its zero value allows one at once.
type retries struct {
	pause time.Duration
	due   time.Time
}

func (r *retries) isWaiting(now time.Time) bool { return now.Before(r.due) }

// note records the result of an attempt that has just ended.
func (r *retries) note(now time.Time, policy backoff.Policy, err error) {
	if err == nil {
		*r = retries{}
		return
	}
	r.pause = policy.Next(r.pause)
	r.due = now.Add(r.pause)
}

// pace decides when a run may save again. It is pure, and its zero value allows a save at once.
//
// Nothing shows whether a program has written all files of a checkpoint, and a rest after the first of them would
// leave half of it as the newest. A change that closely follows a save therefore skips the rest, and adds its own
// cost to it. Such follow-ups end once they have cost as much as the whole checkpoint, so the average rate holds.
type pace struct {
	ended  time.Time // when the last save ended
	rested time.Time // when all saves so far are paid for

	borrowed time.Duration // the cost of the follow-ups since the last rest
	credit   time.Duration // the cost of the whole checkpoint
}

// effort describes a save, which may have failed.
type effort struct {
	began time.Time
	took  time.Duration // without its pauses
	read  int64         // the bytes that had changed
	size  int64         // of the checkpoint with its outputs
}

func (p *pace) isResting(now time.Time) bool { return now.Before(p.rested) }

// allowsFollowUp reports whether a change that began at the given time may be saved during the rest.
func (p *pace) allowsFollowUp(now, changed time.Time) bool {
	followsClosely := changed.Before(p.ended.Add(followWithin))
	return followsClosely && p.borrowed < p.credit && now.Sub(p.ended) >= minRest
}

// charge records a save that has just ended.
func (p *pace) charge(now time.Time, e effort) {
	cost := max(minRest, restFactor*e.took, timeAtMaxRate(e.read))
	if p.isResting(e.began) && p.borrowed < p.credit {
		p.borrowed += cost
		p.rested = p.rested.Add(cost)
	} else {
		p.borrowed = 0
		p.rested = now.Add(cost)
	}
	p.ended = now
	p.credit = timeAtMaxRate(e.size)
}

func timeAtMaxRate(bytes int64) time.Duration {
	return time.Duration(float64(bytes) / maxRate * float64(time.Second))
}
