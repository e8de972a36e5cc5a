package scheduler

import (
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// controller decides what a job should run, and when it ends without a result. A coordinator has the one for
// its job's kind. It calls outcome, review and run in that order, and only while it is in charge. It calls run
// only if the job may start tasks.
//
// A controller calls its placer instead of returning lists of tasks to start and to stop. A job may have
// 131,072 ready tasks at each tick, and a service can choose the replicas to stop only after it has
// learned that no node has room.
//
// Invariants:
//   - A controller never chooses a node. It leaves that to its placer, or for a backup run to the speculator.
//   - It changes the ledger only through effects, and a new coordinator does without whatever else it holds.
type controller interface {
	// outcome returns the effects that end the job without a result, or nil.
	outcome(now time.Time) []Effect
	// review stops the runs that are no longer wanted, and drops the records that are no longer kept. It is
	// called even if nothing may start.
	review(now time.Time) []Effect
	// run has the placer start what should run now. It also returns why the job waits, if it knows.
	run(now time.Time) ([]Effect, wait)
	// returned handles the runs that a node has ended without a receipt, while they are still claimed.
	returned(now time.Time, from peer.ID, m *protocol.Return) []Effect
	// idleUntil returns the start time before which the job has nothing to do, or the zero time.
	idleUntil(now time.Time) time.Time
	// describe adds what only this kind of job has to its state.
	describe(now time.Time, st *protocol.JobState)
}

// wait is the reason that a job's tasks do not run. The zero value means that none is known.
type wait struct {
	text  string
	cause protocol.Cause
}

// chooseController gives the coordinator the controller and the placer for its job.
func (s *Steward) chooseController() {
	if s.plan.traits.Replicas {
		s.service = newSupervisor(s)
		s.controller = s.service
		s.placer = s.service.spreader
		return
	}

	s.placer = s.newPlacer()
	all := &batch{
		plan: s.plan, clock: s.clock, cluster: s.cluster, claims: s.claims, retries: s.retries, space: s.space,
		auction: s.auction, speculator: s.speculator, judge: s.judge, placer: s.placer,
	}
	switch m := s.plan.Manifest; {
	case s.plan.traits.Repeats:
		s.controller = &schedule{batch: all}
	case !m.Schedule.IsZero():
		s.controller = &delayedBatch{batch: all}
	case m.Policy.Once:
		s.controller = &onceBatch{batch: all, once: s.once, shell: s.shell}
	default:
		s.controller = all
	}
}

// batch is the controller of dataflows, commands and scripts. It runs each task once its inputs are there, until
// all have results. The other controllers, except that of a service, each change a part of it.
type batch struct {
	plan       *Plan
	clock      *jobClock
	cluster    *cluster
	claims     *claimTracker
	retries    *retries
	space      *spaceWait
	auction    *auction
	speculator *speculator
	judge      *judge
	placer     placer
}

func (b *batch) outcome(now time.Time) []Effect {
	if b.clock.overdue(now) {
		return b.judge.missedDeadline()
	}
	return b.judge.failure(now)
}

func (b *batch) review(now time.Time) []Effect { return b.judge.endWithdrawn(now) }

func (b *batch) run(now time.Time) ([]Effect, wait) {
	out := b.applyTimeouts(now)
	if b.claims.empty() {
		out = append(out, b.space.next(now, b.cluster.capable, !b.cluster.mayBePartitioned(now))...)
	}
	offers, why := b.offer(now)
	return append(out, offers...), why
}

// applyTimeouts frees the tasks of silent nodes, and awards the offers that have waited long enough for bids.
func (b *batch) applyTimeouts(now time.Time) []Effect {
	out := b.claims.expire(now)
	out = append(out, b.retries.checkInputs()...)
	return append(out, b.auction.closeOffers(now)...)
}

// offer offers all ready tasks, and then second runs of those that are slow or badly placed.
func (b *batch) offer(now time.Time) ([]Effect, wait) {
	out, why := b.placer.place(now)
	if why.text == "" {
		why = b.retries.whyWaiting(now)
	}
	out = append(out, b.speculator.takeBack(now)...)
	return append(out, b.speculator.speculate(now)...), why
}

func (*batch) returned(time.Time, peer.ID, *protocol.Return) []Effect { return nil }

func (b *batch) idleUntil(now time.Time) time.Time {
	if !b.claims.empty() {
		return time.Time{}
	}
	_, due := b.plan.backsOffUntil(b.clock.at(now))
	return due
}

func (*batch) describe(time.Time, *protocol.JobState) {}
