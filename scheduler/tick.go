package scheduler

import (
	"slices"
	"time"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/timing"
)

// Tick makes the decisions that are due, in a fixed order: whether this node is in charge, whether it may
// speak for absent ones, whether the job has ended, what its dependencies allow, and then what its controller wants to run.
func (s *Steward) Tick(now time.Time) []Effect {
	defer s.noteRest(now)
	s.noteIdle(now)
	s.noteDormancy(now)
	if s.role.awaitsHeirs {
		return s.updateRole(now)
	}
	out := append(s.followHandover(now), s.updateRole(now)...)
	s.awaitRestarts(now)
	if facts := slices.Concat(s.absence.followCustody(now), s.voidFailures(now), s.refund(now)); len(facts) > 0 {
		return append(out, facts...) // the ledger keeps them, which causes another tick
	}
	s.updateHold(now)

	awaitsCommit := !s.plan.Manifest.Early && !s.plan.mayOffer(s.self)
	if !s.role.inCharge(now) || now.Before(s.wakesUntil) || awaitsCommit {
		return out
	}
	return append(out, s.decide(now)...)
}

// decide is Tick for the coordinator that is in charge.
func (s *Steward) decide(now time.Time) []Effect {
	if s.plan.Ended() != nil {
		s.waiting = wait{}
		s.history.shorten()
		return s.placer.giveUp()
	}
	if !s.plan.mayOffer(s.self) && !s.plan.complete() && !s.clock.overdue(now) { // any coordinator may end the job
		s.waiting = wait{s.plan.awaitingSubmitter(), protocol.CauseOther}
		return nil
	}
	if s.isOrphan && !s.plan.complete() {
		return s.plan.endWithParent()
	}
	if effects := s.controller.outcome(now); effects != nil {
		return s.end(now, effects)
	}

	started := len(s.claims.primary.of) > 0 || s.plan.Done() > 0
	out := s.plan.After.record(s.plan.Job, started)
	out = append(out, s.controller.review(now)...)
	out = append(out, s.proceed(now)...)
	if !s.cluster.onHold() {
		return out
	}

	withoutVerdicts := slices.DeleteFunc(slices.Clone(out), isVerdict)
	if len(withoutVerdicts) < len(out) || s.waiting.text != "" && !s.awaitsOwnTime() {
		s.waiting = s.cluster.hold
	}
	return withoutVerdicts
}

// awaitsOwnTime reports whether the job would wait for its start time even if it were not held.
func (s *Steward) awaitsOwnTime() bool { return s.waiting.cause == protocol.CauseStartTime }

// isVerdict reports whether an effect records a failure that rests on what this node can see.
func isVerdict(e Effect) bool {
	switch e := e.(type) {
	case Conclude:
		return !e.Firm
	case Unknown:
		return true
	}
	return false
}

// end returns the effects of a controller's outcome, unless they must wait. No verdict is recorded while the job
// is held. A job that merges also lets its runs finish before it fails, so that a run which is still going
// afterward proves that the verdict's author did not know of it.
func (s *Steward) end(now time.Time, outcome []Effect) []Effect {
	running, queued := s.claims.held()
	c, fails := outcome[0].(Conclude)
	switch {
	case !isVerdict(outcome[0]):
		return outcome
	case s.cluster.onHold():
		s.waiting = s.cluster.hold
	case fails && s.plan.failsProvisionally() && running+queued > 0:
		text := "it fails when the tasks that its nodes hold have finished: " + c.Text
		s.waiting = wait{protocol.Cut(text, protocol.MaxText), protocol.CauseOther}
	default:
		return outcome
	}

	out, _ := s.judge.stopWithdrawn(now)
	out = append(out, s.placer.giveUp()...)
	return append(out, s.claims.expire(now)...)
}

// proceed takes the next step of an open job.
func (s *Steward) proceed(now time.Time) (out []Effect) {
	switch {
	case s.plan.complete() && s.rivals.outlastJob():
		out = s.claims.expire(now)
	case s.plan.complete() && s.absence.isOutnumbered(now):
		s.waiting = s.cluster.hold
	case s.plan.complete():
		s.waiting = wait{}
		out = s.settle(now)
	case s.plan.Ledger.Fact(protocol.Stopped) != nil:
		out, s.waiting = s.windDown(now)
	case s.plan.votes.quorums.awaitsSample(s.plan.lastResult()):
		out = []Effect{s.plan.drawSample()}
	case len(s.plan.After.pending) > 0:
		out, s.waiting = s.plan.After.decide(s.plan.Job)
	case s.postponed && s.claims.empty():
		out, s.waiting = s.placer.giveUp(), postponedWait
	default:
		out, s.waiting = s.controller.run(now)
	}
	return out
}

// settle asks for the copies of the job's result, at most every settleEvery, unless acknowledgments may yet show them.
func (s *Steward) settle(now time.Time) []Effect {
	if now.Sub(s.settled) < settleEvery || s.confirmations.areAwaited(now) {
		return nil
	}
	s.settled = now
	return []Effect{s.plan.settle()}
}

// windDown lets the running tasks of a stopped job finish and starts no more.
func (s *Steward) windDown(now time.Time) ([]Effect, wait) {
	out := s.placer.giveUp()
	out = append(out, s.claims.expire(now)...)
	out = append(out, s.judge.endStopped(now)...)
	return out, wait{"it was stopped: running tasks will finish, and no more will start", protocol.CauseOther}
}

// Begin lets the coordinator make offers without waiting for a takeover. The job has just been
// committed or started early, so there are no claims to collect.
func (s *Steward) Begin(now time.Time) []Effect {
	if s.plan.Uncommitted() {
		s.supply = newSupply(now)
	}
	out := s.updateRole(now)
	s.role.skipTakeover(now)
	s.absence.begin(now)
	return append(out, s.Tick(now)...)
}

// Resting reports whether the job only waits: no node holds or has been offered one of its tasks. Thousands
// of jobs may be queued, and what concerns them arrives as a message. The caller may then tick it every
// RestEvery, and omit the heartbeats that claim none of its tasks.
func (s *Steward) Resting() bool {
	return s.waits && s.claims.empty() && !s.placer.backlog().awaitsBids
}

// RestsUntil returns the time before which a resting coordinator needs no periodic Tick at all, because the job has a
// ticket on every node that could run it. Otherwise, and after SetNodes, it returns the zero time.
func (s *Steward) RestsUntil() time.Time {
	if !s.Resting() || !s.role.acting {
		return time.Time{}
	}
	return s.restsUntil
}

// noteRest records whether a Tick has left nothing to do until an event arrives.
func (s *Steward) noteRest(now time.Time) {
	if s.auction.active.IsZero() || !s.claims.empty() {
		s.auction.active = now
	}
	isOpen := !s.plan.complete() && s.plan.Ledger.Fact(protocol.Stopped) == nil
	isQueued := s.postponed || s.Parking().IsLeftToLeader(now)
	mayRest := s.plan.traits.Scripts || isQueued || s.auction.hasWaited(now) // short tasks leave gaps between their claims
	blocked := s.role.inCharge(now) && (s.waiting.text != "" || s.placer.backlog().hasTickets)
	hasNothingToDo := !s.role.acting || blocked
	s.waits = isOpen && mayRest && hasNothingToDo
	s.restsUntil = time.Time{}
	if !s.Resting() {
		return
	}

	s.claims.forgetHeartbeats() // without heartbeats, these would be outdated when a task is awarded
	if s.waiting.text == "" && !s.plan.traits.Standing {
		s.restsUntil = s.auction.nextRenewal(now)
	}
}

// RestEvery is how often a resting coordinator needs a periodic Tick.
const RestEvery = timing.RestEvery
