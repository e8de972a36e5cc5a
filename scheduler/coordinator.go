package scheduler

import (
	"cmp"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// Timeouts and limits of a coordinator. Those that peers must agree on are in package protocol.
const (
	// takeoverWait is how long a new coordinator merges ledgers and collects claims before it makes
	// offers. It covers one heartbeat from every worker.
	takeoverWait = protocol.PingEvery + 50*time.Millisecond
	// bidWait is how long to wait for bids, in addition to the longest measured round-trip time to
	// the bidders. maxTrip caps that round-trip time.
	bidWait = 150 * time.Millisecond
	maxTrip = 2 * time.Second
	// awardGrace is how long an award may take to appear as a claim.
	awardGrace = time.Second
	// idleWait is the minimum delay before a node that was full or refused is asked again.
	idleWait = 50 * time.Millisecond
	// fullWait is the maximum delay before a full node is asked again.
	fullWait = time.Second
	// settleEvery is the interval between attempts to replicate the result.
	settleEvery = 2 * time.Second
	// maxOffers bounds the open offers for one job.
	maxOffers = 16
	// maxGone bounds the departed nodes that are remembered to explain why a job waits.
	maxGone = 16
)

// Steward is a job's coordinator on one node. While that node is the highest-ranked live
// coordinator, it offers the job's tasks and awards them to bidders. It may be wrong about that,
// but two active coordinators only cause duplicate work.
//
// A Steward passes events to its parts, and calls them in order on each tick. Everything that they
// hold is soft state, which a new coordinator does without; only the plan's ledger is replicated.
type Steward struct {
	plan  *Plan
	self  peer.ID
	clock *Clock // for absolute deadlines; nil means the local clock
	role

	// These parts hold what is known about the job and the nodes.
	history  *history
	took     runTimes
	cluster  *cluster
	backoffs *nodeBackoffs
	claims   *claimTracker
	offers   *offerBook
	retries  *retries
	space    *spaceWait
	shell    *shellRun
	once     *onceState

	// These parts decide. Each uses only parts that are listed before it.
	router     *router
	selector   *selector
	auction    *auction
	gang       *gang
	speculator *speculator
	judge      *judge
	service    *supervisor

	waiting       string // why the last tick found no task that can run
	waitingCause  protocol.Cause
	waits         bool      // see noteRest
	dormant       bool      // see noteDormancy
	wakesUntil    time.Time // see wakeWait
	settled       time.Time // when the result was last replicated
	unplacedSince time.Time // since when ready tasks have found no room
}

// NewSteward returns the coordinator of a plan's job on node self.
func NewSteward(plan *Plan, self peer.ID, rng *rand.Rand) *Steward {
	s := &Steward{plan: plan, self: self, role: newRole(self)}
	s.history = &history{}
	s.took = make(runTimes, len(plan.Manifest.Stages))
	s.cluster = &cluster{plan: plan}
	s.backoffs = newNodeBackoffs()
	s.claims = newClaimTracker(plan, s.history, s.backoffs)
	s.offers = &offerBook{open: map[uint64]*offer{}}
	s.retries = newRetries(plan, s.cluster)
	s.space = newSpaceWait(plan, s.backoffs)
	s.shell = &shellRun{plan: plan, claims: s.claims}
	s.once = newOnceState(plan, s.cluster, s.shell)
	s.router = &router{
		plan: plan, self: self, took: s.took, cluster: s.cluster, backoffs: s.backoffs, claims: s.claims,
		space: s.space, traffic: newTraffic(plan.Manifest),
	}
	s.selector = &selector{
		plan: plan, self: self, rng: rng, took: s.took, cluster: s.cluster, backoffs: s.backoffs,
		claims: s.claims, offers: s.offers, retries: s.retries, space: s.space, router: s.router, pace: pace{},
	}
	s.auction = &auction{
		plan: plan, rng: rng, role: &s.role, history: s.history, took: s.took, cluster: s.cluster,
		backoffs: s.backoffs, claims: s.claims, offers: s.offers, retries: s.retries, space: s.space,
		once: s.once, router: s.router, selector: s.selector,
	}
	s.gang = &gang{auction: s.auction, meshTime: func(now time.Time) time.Time { return s.clock.Now(now) }}
	s.speculator = &speculator{
		plan: plan, history: s.history, took: s.took, cluster: s.cluster, claims: s.claims, offers: s.offers,
		router: s.router, selector: s.selector, auction: s.auction,
	}
	s.judge = &judge{plan: plan, cluster: s.cluster, claims: s.claims, shell: s.shell, once: s.once}
	s.service = newSupervisor(s)
	return s
}

// Stewards returns the job's current coordinators, in rank order.
func (s *Steward) Stewards() []peer.ID { return s.role.coordinators }

// SetSources sets the nodes that hold all inputs of the first stage. Awards pass them on as a hint.
func (s *Steward) SetSources(ids []peer.ID) { s.router.setSources(ids) }

// Acting reports whether this node is the active coordinator, which offers the job's tasks.
func (s *Steward) Acting() bool { return s.role.acting }

// Waiting returns the reason that no task of the job can run, or "".
func (s *Steward) Waiting() string { return s.waiting }

// SetNodes sets the live nodes, and any known ones that are offline. Nodes that are gone or have
// restarted lose their claims.
func (s *Steward) SetNodes(now time.Time, nodes []Node) []Effect {
	change := s.cluster.update(now, nodes)
	s.role.setCoordinators(now, s.cluster.coordinators())
	if change.joined {
		s.retries.nodeJoined()
	}
	if change.joined && s.claims.doubted { // the scripts may still be running
		s.claims.doubted = false
		s.role.collectClaims(now.Add(timeoutsOf(s.plan.Manifest).takeover))
	}
	s.auction.forgetLostTickets(now)
	s.shell.noteNodes(now, nodes)
	return s.claims.nodesChanged(now, nodes, change)
}

// Involved returns the nodes that hold or have finished tasks of the job. They must be told how it
// ended, so that they can forget it.
func (s *Steward) Involved() []peer.ID {
	workers := slices.Sorted(maps.Keys(s.plan.Ledger.workers()))
	return appendNew(workers, s.claims.holders()...)
}

// Fellow records a heartbeat from another coordinator that knows the job.
func (s *Steward) Fellow(now time.Time, from peer.ID) { s.role.heardFrom(now, from) }

// Pinged handles a worker's heartbeat, which lists the tasks that it holds. Awarded tasks that are
// not listed become free again, after a grace period for the award to arrive, or at once if the
// worker has restarted.
func (s *Steward) Pinged(now time.Time, from peer.ID, boot uint64, held []protocol.Key, running int) []Effect {
	out := s.claims.heartbeat(now, from, boot, held, running)
	s.shell.noteHeartbeat()
	return out
}

// Stolen notes that a node has taken tasks from another's queue.
func (s *Steward) Stolen(now time.Time, by peer.ID, m *protocol.Stolen) {
	if moved := s.claims.stolen(now, by, m); moved {
		s.router.noteMove()
	}
}

// Received handles a receipt that has just entered the ledger. It ends the task's claim, notes that
// the worker has room, and tells other nodes that run the task to stop.
func (s *Steward) Received(now time.Time, r *protocol.Receipt) []Effect {
	s.router.finished(now, r) // before the claim is dropped, because it says whether the task had moved
	for _, c := range s.claims.finished(now, r) {
		s.selector.finished(now, c)
	}
	s.history.note(now, protocol.Event{
		Kind: protocol.EventDone, Tasks: []protocol.Key{r.Task}, Peer: r.Worker, Took: r.Took, CommandsFailed: r.Outcome().FailedItems,
	})
	s.took[r.Task.Stage].add(r.Took)
	s.backoffs.delivered(r.Worker)
	s.space.progressed()
	if !s.role.acting {
		return nil
	}
	return s.claims.release(now, r)
}

// FailedRun handles a failed run that has just entered the ledger.
func (s *Steward) FailedRun(now time.Time, by peer.ID, run *protocol.Failure) {
	s.retries.failed(now, run)
	s.space.failed(by, run)
	s.history.note(now, protocol.Event{Kind: protocol.EventFailed, Tasks: []protocol.Key{run.Task}, Peer: by, Text: protocol.Cut(run.Text, protocol.MaxName)})
	s.claims.failed(by, run)
}

// Tick takes over or steps down, closes offers, decides whether the job has failed, settles the
// result, and offers ready tasks.
func (s *Steward) Tick(now time.Time) []Effect {
	defer s.noteRest(now)
	s.noteDormancy(now)
	out := s.updateRole(now)
	if !s.role.inCharge(now) || now.Before(s.wakesUntil) {
		return out
	}
	if !s.plan.Manifest.Early && !s.plan.mayOffer(s.self) { // it is not committed yet
		return out
	}
	if s.plan.Ended() != nil {
		s.waiting = ""
		s.history.shorten()
		return append(out, s.dropOffers()...)
	}
	if !s.plan.mayOffer(s.self) && !s.plan.complete() && !s.overdue(now) { // any coordinator may end the job
		s.waiting = s.plan.awaitingSubmitter()
		s.waitingCause = protocol.CauseOther
		return out
	}
	if s.overdue(now) {
		return append(out, s.judge.missedDeadline())
	}
	if effects := s.judge.failure(now); effects != nil {
		return append(out, effects...)
	}
	out = append(out, s.judge.stopWithdrawn(now)...)
	out = append(out, s.plan.After.record(s.plan.Job, len(s.claims.primary.of) > 0 || s.plan.Done() > 0)...)
	out = append(out, s.followTimetable(now)...)
	out = append(out, s.endWithdrawn(now)...)
	switch {
	case s.plan.complete():
		if now.Sub(s.settled) < settleEvery {
			return out
		}
		s.settled = now
		return append(out, s.plan.settle())
	case s.plan.Ledger.Fact(protocol.Stopped) != nil:
		return append(out, s.windDown(now)...)
	case s.plan.votes.quorums.awaitsSample(s.plan.lastResult()):
		return append(out, s.plan.drawSample())
	case len(s.plan.After.pending) > 0:
		waiting, effects := s.plan.After.decide(s.plan.Job)
		s.waiting = waiting
		s.waitingCause = s.plan.After.cause()
		return append(out, effects...)
	case !s.awaitedStart(now).IsZero():
		return append(out, s.awaitStart(now)...)
	case s.service != nil:
		return append(out, s.supervise(now)...)
	}
	return append(out, s.schedule(now)...)
}

// schedule frees the tasks of silent nodes, and then offers all that can run.
func (s *Steward) schedule(now time.Time) []Effect {
	out := s.claims.expire(now)
	out = append(out, s.retries.checkInputs()...)
	out = append(out, s.auction.closeOffers(now)...)
	if s.claims.empty() && !s.plan.runs.repeats() { // a schedule outlasts a lack of space
		out = append(out, s.space.next(now, s.cluster.capable, !s.cluster.mayBePartitioned(now))...)
	}
	offers, waiting := s.auction.offerReady(now)
	seats, tooFew := s.gang.tick(now)
	s.waiting = cmp.Or(tooFew, waiting)
	s.waitingCause = protocol.CauseOther
	if tooFew != "" || waiting != "" && s.lacksCapableNode() {
		s.waitingCause = protocol.CauseNoNode
	}
	out = append(out, offers...)
	out = append(out, seats...)
	out = append(out, s.speculator.takeBack(now)...)
	return append(out, s.speculator.speculate(now)...)
}

// dropOffers cancels all offers, and gives up all tickets and reserved seats.
func (s *Steward) dropOffers() []Effect { return append(s.auction.dropOffers(), s.gang.giveUp()...) }

// updateRole makes this node active if every higher-ranked coordinator has been silent for
// protocol.RankWait, and passive otherwise.
func (s *Steward) updateRole(now time.Time) []Effect {
	turn := s.role.hasTurn(now)
	if turn == s.role.acting {
		return nil
	}
	if !turn {
		return s.stepDown(now, "a higher-ranked coordinator is active")
	}
	s.role.takeOver(now.Add(timeoutsOf(s.plan.Manifest).takeover))
	s.history.note(now, protocol.Event{Kind: protocol.EventSteward, Peer: s.self, Text: "offers the tasks from now on"})
	out := []Effect{Noted{Job: s.plan.Job, What: "stewardship taken up", Peer: s.self}}
	for _, id := range s.role.coordinators {
		if id != s.self {
			out = append(out, Send{To: id, Message: s.plan.Ledger.Announce(true, true)})
		}
	}
	return out
}

// stepDown makes this node passive.
func (s *Steward) stepDown(now time.Time, why string) []Effect {
	s.role.stepDown()
	s.history.note(now, protocol.Event{Kind: protocol.EventSteward, Peer: s.self, Text: "steps down: " + why})
	return append(s.dropOffers(), Noted{Job: s.plan.Job, What: "stewardship given up", Peer: s.self})
}

// Begin lets the coordinator make offers without waiting for a takeover. The job has just been
// committed or started early, so there are no claims to collect.
func (s *Steward) Begin(now time.Time) []Effect {
	out := s.updateRole(now)
	s.role.skipTakeover(now)
	return append(out, s.Tick(now)...)
}
