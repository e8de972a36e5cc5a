package scheduler

import (
	"cmp"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/failure"
)

// Parking lets a node keep most of a long queue on its disk. The node asks each coordinator what it needs, postpones
// those whose turn has not come, and drops the coordinators of jobs on which no node works.
type Parking struct{ s *Steward }

// Parking returns the part of the coordinator that concerns the node's queue.
func (s *Steward) Parking() Parking { return Parking{s} }

// Need is what keeps an open job from ending.
type Need uint8

// The needs.
const (
	// NeedsRoom means that a task could start if a node had room. So could a task of any job with the same requirements.
	NeedsRoom Need = iota
	// NeedsTime means that nodes are working on the job.
	NeedsTime
	// NeedsOthers means that another node is in charge, or that the job awaits its commit or the copies of its result.
	NeedsOthers
	// NeedsChange means that the job has an Obstacle.
	NeedsChange
)

// Obstacle is a reason of a job's own for which it cannot start.
type Obstacle struct {
	Until time.Time      // when the job should be tried again, by the mesh's clock; may be zero
	After []protocol.CID // the jobs that must end first
	// IsStart means that Until follows from the ledger, as a start time does, so that all coordinators know it.
	IsStart bool
}

// retryStuckAfter is when a job should be tried again whose obstacle has no known end.
const retryStuckAfter = time.Minute

// postponedWait is why a job waits that is behind others in its coordinator's queue.
var postponedWait = wait{"queued behind earlier or more urgent jobs with the same requirements", protocol.CauseOther}

// Need returns what the job needs as of the last Tick, and with NeedsChange its obstacle. A passive coordinator has
// only the obstacles that follow from the ledger.
func (p Parking) Need(now time.Time) (Need, Obstacle) {
	s := p.s
	switch {
	case s.plan.complete(), s.plan.Ledger.Fact(protocol.Committed) == nil:
		return NeedsOthers, Obstacle{}
	case !s.claims.empty(), p.isPacing(now), s.role.acting && p.mustEnd(now):
		return NeedsTime, Obstacle{}
	}

	start := s.controller.idleUntil(now)
	if o := (Obstacle{Until: start, IsStart: !start.IsZero(), After: s.plan.After.Pending()}); o.IsStart || len(o.After) > 0 {
		return NeedsChange, o
	}
	if !s.role.acting {
		return NeedsOthers, Obstacle{}
	}
	if until := p.stuckUntil(now); !until.IsZero() {
		return NeedsChange, Obstacle{Until: s.clock.at(until)}
	}
	return NeedsRoom, Obstacle{}
}

// isPacing reports whether the job waits between two tasks; see protocol.Policy.Delay. Only this coordinator knows for
// how long.
func (p Parking) isPacing(now time.Time) bool {
	s := p.s
	return now.Sub(s.offers.lastAward) < s.plan.Manifest.Policy.Delay
}

// Idle reports whether no node works on the job, as far as this one knows. A new coordinator could then take this
// one's place without a loss.
func (p Parking) Idle() bool {
	s := p.s
	isUnderway := s.plan.complete() || s.plan.Ledger.Fact(protocol.Committed) == nil
	return !isUnderway && s.claims.empty() && !s.placer.backlog().awaitsBids
}

// mustEnd reports whether the job has only its end before it, for which it needs no room for programs.
func (p Parking) mustEnd(now time.Time) bool {
	s := p.s
	until := s.plan.Manifest.RunUntil
	isOverdue := !until.IsZero() && s.clock.at(now).After(until)
	if isOverdue || s.isOrphan || s.plan.Ledger.Fact(protocol.Stopped) != nil {
		return true
	}
	if s.plan.Done() == 0 {
		return false
	}
	next := s.plan.Ready(1, s.plan.closed)
	return len(next) == 0 || len(s.plan.Manifest.Stages[next[0].Stage].Steps) == 0
}

// stuckUntil returns when the job should be tried again, if it waits although another with its requirements would not.
// Otherwise it returns the zero time.
func (p Parking) stuckUntil(now time.Time) time.Time {
	s := p.s
	if s.postponed || s.placer.backlog().hasTickets {
		return time.Time{}
	}

	switch {
	case s.waiting.cause == protocol.CauseOther:
		_, due := s.retries.nextAttempt(now)
		return cmp.Or(due, now.Add(retryStuckAfter))
	case s.waiting.cause == protocol.CauseAway:
	case p.isShunned():
		return now.Add(retryStuckAfter)
	}
	return time.Time{}
}

// isShunned reports whether some nodes meet the job's requirements, but none of them will run this very job.
func (p Parking) isShunned() bool {
	s := p.s
	mayBe := len(s.retries.unavailable) > 0 || len(s.plan.votes.distrusted) > 0 || s.plan.Manifest.Secrets.KeyFollows()
	if !mayBe {
		return false
	}
	next := s.plan.Ready(1, s.plan.closed)
	if len(next) == 0 {
		return false
	}

	needs, isShunned := NeedsOf(s.plan.Manifest, next[0].Stage), false
	for _, n := range s.cluster.live {
		declines := s.retries.unavailable[n.ID] && s.backoffs.refused[n.ID] != ""
		shuns := declines || n.LacksKey || s.plan.votes.distrusted[n.ID]
		n.LacksKey = false
		if n.Can(needs) != "" {
			continue
		}
		if !shuns {
			return false
		}
		isShunned = true
	}
	return isShunned
}

// SetPostponed sets whether the job must leave free room to others. It then makes no offers and returns its tickets,
// but may still end.
func (p Parking) SetPostponed(postponed bool) {
	s := p.s
	s.postponed = postponed
	s.restsUntil = time.Time{}
	if !postponed && s.waiting == postponedWait {
		s.waiting = wait{}
	}
}

// Resume is like Steward.Begin for a job that has waited on this node's disk. The caller must know that no node works on it, and
// that none has a record that the disk lacks. It must call Resume before it adds the job's records.
func (p Parking) Resume(now time.Time) []Effect {
	s := p.s
	out := s.updateRole(now)
	s.role.skipTakeover(now)
	s.absence.begun = now
	return out
}

// SetVouched sets the function that returns when a node last sent a heartbeat with protocol.Ping.Vouches, or the zero
// time. Such a heartbeat keeps this coordinator from taking over while the job has no claims.
func (p Parking) SetVouched(last func(peer.ID) time.Time) { p.s.role.vouched = last }

// IsLeftToLeader reports whether a coordinator that ranks before this one vouches for the job, and has not loaded it.
func (p Parking) IsLeftToLeader(now time.Time) bool {
	r := &p.s.role
	ahead := r.coordinators[:max(0, slices.Index(r.coordinators, r.node))]
	vouches := func(id peer.ID) bool { return r.vouched != nil && now.Sub(r.vouched(id)) < protocol.RankWait }
	lists := func(id peer.ID) bool { return now.Sub(r.lastHeard(id)) < protocol.RankWait }
	return !r.acting && slices.ContainsFunc(ahead, vouches) && !slices.ContainsFunc(ahead, lists)
}

// noteIdle must precede every event that may add a claim.
func (s *Steward) noteIdle(now time.Time) {
	if s.claims.empty() {
		s.role.idle = now
	}
}

// DescribeParked adds why the job waits to a state from Plan.State. It is for a job that has no coordinator in memory,
// and is behind others unless it has an obstacle at the given time.
func (p *Plan) DescribeParked(at time.Time, st *protocol.JobState) {
	why := postponedWait
	if begin := p.Manifest.Schedule.Begin; at.Before(begin) {
		st.Schedule.Next = begin
		why = waitUntil(begin)
	}
	if k, due := p.backsOffUntil(at); !due.IsZero() {
		why = p.awaitAttempt(k, failure.Attempts(p.Ledger.Failures(k)), due)
	}
	if len(p.After.pending) > 0 {
		_, why = p.After.decide(p.Job)
	}
	st.Waiting, st.Cause = why.text, why.cause
}
