package scheduler

import (
	"time"

	"github.com/meshnode/meshnode/protocol"
)

const (
	// maxRankWait bounds the wait for a silent coordinator, so that one that hangs is replaced within five seconds.
	maxRankWait = 3 * time.Second
	// waitPerJob lengthens that wait for each open job, because a node with many sends its heartbeats late.
	waitPerJob = 500 * time.Microsecond
	// lagMemory is how long a late tick counts.
	lagMemory = 5 * time.Second
	// A node takes over up to takeoverBurst jobs at once, and then one in each takeoverGap.
	takeoverBurst = 500
	takeoverGap   = time.Millisecond
	// A node with at least minBacklog open jobs asks its submitters to pause, for at most maxPause, once it lags by
	// a heartbeat's interval.
	minBacklog = 500
	maxPause   = protocol.MaxPatience
)

// Takeovers keeps overload from feeding itself. All coordinators on a node share one. Without it, a busy node takes
// the heartbeats that it has not read yet for silence, and takes over thousands of healthy jobs, whose offers delay
// the heartbeats further.
//
// The zero value is ready to use. A coordinator without one waits for protocol.RankWait, and is never held back.
type Takeovers struct {
	open  int           // the node's open jobs
	lag   time.Duration // the greatest recent delay of a tick
	lagAt time.Time
	paid  time.Time // when the takeovers so far would have ended at the steady pace
}

// Observe records that the node's tick has come late by some time, and how many jobs are open.
func (t *Takeovers) Observe(now time.Time, late time.Duration, open int) {
	t.open = open
	if late >= t.lag || now.Sub(t.lagAt) >= lagMemory {
		t.lag = max(0, late)
		t.lagAt = now
	}
}

// Pause returns how long a submitter should wait before it sends this node another job.
func (t *Takeovers) Pause() time.Duration {
	if t.open < minBacklog || t.lag < protocol.PingEvery {
		return 0
	}
	return min(t.lag, maxPause)
}

// RankWait returns how long a higher-ranked coordinator must be silent before this node takes over.
func (t *Takeovers) RankWait() time.Duration {
	if t == nil {
		return protocol.RankWait
	}
	return min(protocol.RankWait+t.lag+time.Duration(t.open)*waitPerJob, maxRankWait)
}

// allow reports whether the node may take over another job now, and counts it if so.
func (t *Takeovers) allow(now time.Time) bool {
	if t == nil {
		return true
	}
	if t.paid.Before(now) {
		t.paid = now
	}
	if t.paid.Sub(now) >= takeoverBurst*takeoverGap {
		return false
	}
	t.paid = t.paid.Add(takeoverGap)
	return true
}

// SetTakeovers makes the coordinator follow its node's pace of takeovers.
func (s *Steward) SetTakeovers(t *Takeovers) { s.role.takeovers = t }
