package scheduler

import (
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/lists"
)

// Timeouts and limits of a coordinator. Those that peers must agree on are in package protocol.
const (
	// awardGrace is how long an award takes at most to reach a node that is not stalled.
	awardGrace = time.Second
	// idleWait is the minimum delay before a node that was full or refused is asked again.
	idleWait = 50 * time.Millisecond
	// silenceWait is the same for a node that has not answered.
	silenceWait = 10 * idleWait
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
	clock *jobClock
	role

	// These parts hold what is known about the job and the nodes.
	history  *history
	took     runTimes
	cluster  *cluster
	backoffs *nodeBackoffs
	claims   *claimTracker
	offers   *offerBook
	space    *spaceWait
	retries  *retries
	shell    *shellRun
	once     *onceState
	rivals   *rivals
	absence  *absence

	confirmations *confirmations
	proposal      proposal

	// These parts decide. Each uses only parts that are listed before it.
	router     *router
	selector   *selector
	assigner   *assigner
	auction    *auction
	speculator *speculator
	judge      *judge
	placer     placer
	controller controller
	service    *supervisor // the controller if the job is a service, and otherwise nil

	waiting       wait      // why the last tick found no task that can run
	waits         bool      // see noteRest
	restsUntil    time.Time // see RestsUntil
	postponed     bool      // see Parking.SetPostponed
	isOrphan      bool      // see ParentCanceled
	dormant       bool      // see noteDormancy
	wakesUntil    time.Time // see wakeWait
	settled       time.Time // when the result was last replicated
	unplacedSince time.Time // since when ready tasks have found no room

	supply *supply // nil unless the job began here before its commit
}

// NewSteward returns the coordinator of a plan's job on node self.
func NewSteward(plan *Plan, self peer.ID, rng *rand.Rand) *Steward {
	s := &Steward{plan: plan, self: self, role: newRole(self)}
	s.clock = &jobClock{plan: plan, role: &s.role}
	s.history = &history{}
	s.took = make(runTimes, len(plan.Manifest.Stages))
	s.cluster = &cluster{plan: plan}
	s.backoffs = newNodeBackoffs()
	s.claims = newClaimTracker(plan, s.history, s.backoffs)
	s.offers = &offerBook{open: map[uint64]*offer{}}
	s.space = newSpaceWait(plan, s.backoffs)
	s.retries = newRetries(s)
	s.shell = &shellRun{plan: plan, claims: s.claims}
	s.once = newOnceState(plan, s.cluster, s.shell)
	s.rivals = &rivals{plan: plan, history: s.history, claims: s.claims, suspects: map[protocol.Key]bool{}}
	s.absence = &absence{plan: plan, role: &s.role, cluster: s.cluster}
	s.confirmations = &confirmations{plan: plan, cluster: s.cluster, role: &s.role}
	s.router = &router{
		plan: plan, self: self, took: s.took, cluster: s.cluster, backoffs: s.backoffs, claims: s.claims,
		space: s.space, traffic: newTraffic(plan.Manifest),
	}
	s.selector = &selector{
		plan: plan, self: self, rng: rng, took: s.took, cluster: s.cluster, backoffs: s.backoffs,
		claims: s.claims, offers: s.offers, retries: s.retries, space: s.space, router: s.router, pace: pace{},
	}
	s.assigner = &assigner{
		plan: plan, role: &s.role, history: s.history, took: s.took, cluster: s.cluster, claims: s.claims,
		offers: s.offers, retries: s.retries, router: s.router,
	}
	s.auction = &auction{
		plan: plan, clock: s.clock, rng: rng, history: s.history, took: s.took, cluster: s.cluster,
		backoffs: s.backoffs, claims: s.claims, offers: s.offers, retries: s.retries, space: s.space,
		router: s.router, selector: s.selector, assigner: s.assigner,
	}
	s.speculator = &speculator{
		plan: plan, history: s.history, took: s.took, cluster: s.cluster, claims: s.claims, offers: s.offers,
		router: s.router, selector: s.selector, assigner: s.assigner, auction: s.auction,
	}
	s.judge = &judge{plan: plan, cluster: s.cluster, claims: s.claims, retries: s.retries}
	s.chooseController()
	return s
}

// Stewards returns the job's current coordinators, in rank order.
func (s *Steward) Stewards() []peer.ID { return s.role.coordinators }

// SetSources sets the nodes that hold all inputs of the first stage. Awards pass them on as a hint.
func (s *Steward) SetSources(ids []peer.ID) { s.router.setSources(ids) }

// Acting reports whether this node is the active coordinator, which offers the job's tasks.
func (s *Steward) Acting() bool { return s.role.acting }

// HasActed reports whether this node has been the active coordinator at any time since it loaded the job.
func (s *Steward) HasActed() bool { return s.role.actedSince(time.Time{}) }

// Waiting returns the reason that no task of the job can run, or "".
func (s *Steward) Waiting() string { return s.waiting.text }

// SetNodes sets the live nodes, and any known ones that are offline. Nodes that are gone or have
// restarted lose their claims.
func (s *Steward) SetNodes(now time.Time, nodes []Node) []Effect {
	change := s.cluster.update(now, nodes)
	s.backoffs.forgetOpen()
	s.restsUntil = time.Time{}
	s.role.setCoordinators(now, s.cluster.coordinators())
	if change.joined {
		s.retries.nodeJoined()
	}
	if change.joined && s.claims.doubted { // the scripts may still be running
		s.claims.doubted = false
		s.role.collectClaims(now.Add(s.plan.traits.Timeouts.Takeover))
	}
	s.auction.forgetLostTickets(now)
	s.shell.noteNodes(now, nodes)
	return s.claims.nodesChanged(now, nodes, change)
}

// Involved returns the nodes that hold or have run tasks of the job, or have reopened it. They must be
// told how it ended, so that they can forget it.
func (s *Steward) Involved() []peer.ID {
	workers := slices.Sorted(maps.Keys(s.plan.Ledger.workers()))
	for _, f := range s.plan.Ledger.facts.job[protocol.Reopened] {
		workers = lists.AppendNew(workers, f.open.By)
	}
	workers = lists.AppendNew(workers, s.claims.losers...)
	return lists.AppendNew(workers, s.claims.holders()...)
}

// Fellow records a heartbeat from another coordinator that knows the job.
func (s *Steward) Fellow(now time.Time, from peer.ID) { s.role.heard[from] = now }

// Pinged handles a worker's heartbeat, which lists the tasks that it holds. Awarded tasks that are
// not listed become free again, after a grace period for the award to arrive, or at once if the
// worker has restarted.
func (s *Steward) Pinged(now time.Time, from peer.ID, boot uint64, held []protocol.Key, running int) []Effect {
	s.noteIdle(now)
	out := s.claims.heartbeat(now, from, boot, held, running)
	s.shell.noteHeartbeat()
	return out
}

// Stolen notes that a node has taken tasks from another's queue.
func (s *Steward) Stolen(now time.Time, by peer.ID, m *protocol.Stolen) {
	s.noteIdle(now)
	if moved := s.claims.stolen(now, by, m); moved {
		s.router.noteMove()
	}
}

// Received handles a receipt that has just entered the ledger. It ends the task's claim, notes that
// the worker has room, and tells other nodes that run the task to stop.
func (s *Steward) Received(now time.Time, r *protocol.Receipt) []Effect {
	if s.tracksSupply(r.Worker) {
		s.supply.addRelay(now, r.Worker)
	}
	s.router.finished(now, r) // before the claim is dropped, because it says whether the task had moved
	for _, c := range s.claims.finished(now, r) {
		s.selector.finished(now, c)
	}
	s.history.note(now, protocol.Event{
		Kind: protocol.EventDone, Tasks: []protocol.Key{r.Task}, Peer: r.Worker, Took: r.Took, CommandsFailed: r.Outcome().FailedItems,
	})
	s.took[r.Task.Stage].add(r.Took)
	s.auction.active = now
	s.backoffs.delivered(r.Worker)
	s.space.progressed()
	s.retries.received(now, r)
	s.rivals.received(r)
	if !s.role.acting {
		return nil
	}
	return s.claims.release(now, r)
}

// FailedRun handles a failed run that has just entered the ledger.
func (s *Steward) FailedRun(now time.Time, by peer.ID, run *protocol.Failure) {
	s.retries.failed(now, by, run)
	s.space.failed(by, run)
	s.history.note(now, protocol.Event{Kind: protocol.EventFailed, Tasks: []protocol.Key{run.Task}, Peer: by, Text: protocol.Cut(run.Text, protocol.MaxName)})
	s.claims.failed(by, run)
}

// Returned records that a node has given back tasks, which become ready again. The node is not
// penalized for failing to start them.
func (s *Steward) Returned(now time.Time, from peer.ID, m *protocol.Return) []Effect {
	if m.Superseded {
		s.awaitWinners(now, from, m.Tasks)
	}
	if m.Preempted {
		s.claims.gaveWay(now, from, m.Tasks)
	}
	s.placer.returned(now, from, m)
	out := s.controller.returned(now, from, m)
	return append(out, s.claims.returned(now, from, m.Tasks)...)
}

// Bid handles a reply to an offer. After the last reply, it awards the tasks.
func (s *Steward) Bid(now time.Time, from peer.ID, b *protocol.Bid) []Effect {
	return s.placer.bid(now, from, b, s.Tick)
}
