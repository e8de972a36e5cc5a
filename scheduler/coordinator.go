package scheduler

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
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
// hold is a hint that a new coordinator can rebuild; only the plan's ledger is replicated.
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
	once     *onceState

	// These parts decide. Each uses only parts that are listed before it.
	router     *router
	selector   *selector
	auction    *auction
	speculator *speculator
	judge      *judge

	waiting       string    // why the last tick found no task that can run
	waits         bool      // see noteRest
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
	s.once = newOnceState(plan, s.cluster)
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
	s.speculator = &speculator{
		plan: plan, history: s.history, took: s.took, cluster: s.cluster, claims: s.claims, offers: s.offers,
		router: s.router, selector: s.selector, auction: s.auction,
	}
	s.judge = &judge{plan: plan, cluster: s.cluster, claims: s.claims, once: s.once}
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
	s.auction.forgetLostTickets(now)
	return s.claims.nodesChanged(now, nodes, change)
}

// cluster is a coordinator's view of the nodes. Only update changes it.
//
// Invariants:
//   - live is sorted by ID, and has no offline node.
//   - gone has at most maxGone nodes, and none of them is live.
//   - storing is a subset of live, and byRank is always the ranking of storing.
type cluster struct {
	plan *Plan

	live     []Node
	gone     []Node    // the last known state of departed nodes, most recent first
	storing  []peer.ID // the live nodes that may be coordinators
	byRank   []peer.ID // the first of those in the job's rank order
	fewSince time.Time // since when fewer nodes have been live than the job was committed to
}

// viewChange describes a view of the nodes, compared with the previous one.
type viewChange struct {
	alive     map[peer.ID]bool
	restarted map[peer.ID]bool // live in both views, with different boot IDs
	joined    bool             // some node was not live before
}

// update replaces the view. The nodes may include offline ones.
func (cl *cluster) update(now time.Time, nodes []Node) viewChange {
	known := cl.live
	cl.live = slices.DeleteFunc(slices.Clone(nodes), func(n Node) bool { return n.Offline })
	slices.SortFunc(cl.live, func(a, b Node) int { return cmp.Compare(a.ID, b.ID) })
	change := viewChange{alive: make(map[peer.ID]bool, len(cl.live)), restarted: map[peer.ID]bool{}}
	var storing []peer.ID
	for _, n := range cl.live {
		change.alive[n.ID] = true
		at, wasLive := slices.BinarySearchFunc(known, n.ID, func(k Node, id peer.ID) int { return cmp.Compare(k.ID, id) })
		if !wasLive {
			change.joined = true
		} else if known[at].Boot != n.Boot {
			change.restarted[n.ID] = true
		}
		if n.stores() {
			storing = append(storing, n.ID)
		}
	}
	cl.gone = departed(change.alive, nodes, known, cl.gone)
	if !slices.Equal(storing, cl.storing) { // ranking hashes every member, and update is called every second
		cl.storing = storing
		cl.byRank = Stewards(cl.plan.Job, cl.plan.Manifest.Copies, storing)
	}
	cl.countNodes(now)
	return change
}

// departed returns up to maxGone distinct nodes from the lists that are not alive.
func departed(alive map[peer.ID]bool, lists ...[]Node) []Node {
	var out []Node
	for _, list := range lists {
		for _, n := range list {
			if !alive[n.ID] && len(out) < maxGone && !slices.ContainsFunc(out, func(o Node) bool { return o.ID == n.ID }) {
				out = append(out, n)
			}
		}
	}
	return out
}

// coordinators returns the job's coordinators in order. The submitter of an early job comes first,
// but while it drains only for as long as no other node may lead.
func (cl *cluster) coordinators() []peer.ID {
	submitter := cl.plan.Manifest.Submitter
	leads := func(n Node) bool { return n.ID == submitter && (n.stores() || cl.plan.Uncommitted()) }
	if !cl.plan.Manifest.Early || !slices.ContainsFunc(cl.live, leads) {
		return cl.byRank
	}
	return append([]peer.ID{submitter}, without(cl.byRank, submitter)...)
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
	return s.claims.heartbeat(now, from, boot, held, running)
}

// heartbeat renews the claims that a node lists, and frees its others. The first running tasks of
// held are running.
func (t *claimTracker) heartbeat(now time.Time, from peer.ID, boot uint64, held []protocol.Key, running int) []Effect {
	restarted := t.boots[from] != 0 && t.boots[from] != boot
	t.boots[from], t.runs[from] = boot, running
	holds := make(map[protocol.Key]bool, len(held))
	for i, k := range held {
		if !t.plan.tasks.contains(k) || t.served(k, from) || t.primary.outdated(now, k, from) {
			continue
		}
		holds[k] = true
		t.claimedBy(now, from, boot, k, i < running)
	}
	return t.free(now, from, func(k protocol.Key, c claim) bool {
		return !holds[k] && (restarted || now.Sub(c.awarded) > timeoutsOf(t.plan.Manifest).award)
	}, "its node no longer holds it")
}

// served reports whether a node has already delivered task k. It keeps claiming the task until all
// coordinators have acknowledged the receipt, but has room for other tasks in the meantime.
func (t *claimTracker) served(k protocol.Key, by peer.ID) bool {
	if slices.Contains(t.plan.voters[k], by) {
		return true
	}
	needsNoSecondRun := t.plan.available(k) || t.plan.distrusted[by]
	return needsNoSecondRun && t.plan.voted(k, by)
}

// claimedBy records that a node holds task k, as the primary run or, if another node has that, as
// the backup.
func (t *claimTracker) claimedBy(now time.Time, from peer.ID, boot uint64, k protocol.Key, running bool) {
	claims := t.primary
	if c, known := t.primary.of[k]; known && c.by != from && c.until.After(now) {
		if slices.Contains(c.from, from) {
			return // a victim claims a stolen task a little longer, or the run was abandoned
		}
		claims = t.backup
		if c, known := t.backup.of[k]; known && c.by != from && c.until.After(now) {
			return // a third run is not tracked
		}
	}
	c := claims.of[k]
	if c.by != from {
		c = claim{by: from}
	}
	c.until = now.Add(timeoutsOf(t.plan.Manifest).claim)
	c.boot = boot
	if running {
		t.ran = now
	}
	if running && !c.running {
		c.running, c.began = true, now
		t.noteStart(now, k, from)
	}
	claims.set(k, c)
	if t.backup.of[k].by == t.primary.of[k].by {
		t.backup.drop(k)
	}
}

// Stolen notes that a node has taken tasks from another's queue.
func (s *Steward) Stolen(now time.Time, by peer.ID, m *protocol.Stolen) {
	if moved := s.claims.stolen(now, by, m); moved {
		s.router.noteMove()
	}
}

// stolen transfers claims from a victim to its thief. It reports whether a task has thereby left its data.
func (t *claimTracker) stolen(now time.Time, thief peer.ID, m *protocol.Stolen) (moved bool) {
	for _, k := range m.Tasks {
		if !t.plan.tasks.contains(k) || t.plan.isDone(k) {
			continue
		}
		was, held := t.primary.of[k]
		if held && was.by != m.From {
			continue
		}
		c := claim{
			by:       thief,
			from:     append(first(maxHolders, was.from), m.From),
			until:    now.Add(timeoutsOf(t.plan.Manifest).claim),
			awarded:  now,
			transfer: was.transfer,
			moved:    was.transfer > 0,
		}
		t.primary.set(k, c)
		if c.moved {
			moved = true
		}
		t.history.note(now, protocol.Event{Kind: protocol.EventStolen, Tasks: []protocol.Key{k}, Peer: thief, Peers: []peer.ID{m.From}})
	}
	return moved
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

// finished drops the claims that a receipt's worker has on its task, and returns them.
func (t *claimTracker) finished(now time.Time, r *protocol.Receipt) (ended []claim) {
	for _, claims := range []*claimIndex{t.primary, t.backup} {
		c, held := claims.of[r.Task]
		if !held || c.by != r.Worker {
			continue
		}
		if t.plan.Manifest.Policy.Verifies() {
			claims.noteVictims(now, r.Task)
		}
		claims.drop(r.Task)
		ended = append(ended, c)
	}
	return ended
}

// FailedRun handles a failed run that has just entered the ledger.
func (s *Steward) FailedRun(now time.Time, by peer.ID, run *protocol.Failure) {
	s.retries.failed(now, run)
	s.space.failed(by, run)
	s.history.note(now, protocol.Event{Kind: protocol.EventFailed, Tasks: []protocol.Key{run.Task}, Peer: by, Text: protocol.Cut(run.Text, protocol.MaxName)})
	s.claims.failed(by, run)
}

// failed drops the claim of a failed run. A withdrawn task stays claimed until its node has stopped it.
func (t *claimTracker) failed(by peer.ID, run *protocol.Failure) {
	for _, claims := range []*claimIndex{t.primary, t.backup} {
		if claims.of[run.Task].by == by && !run.IsWithdrawal() {
			claims.drop(run.Task)
		}
	}
	t.promote()
}

// Tick takes over or steps down, closes offers, decides whether the job has failed, settles the
// result, and offers ready tasks.
func (s *Steward) Tick(now time.Time) []Effect {
	defer s.noteRest(now)
	out := s.updateRole(now)
	if !s.role.inCharge(now) {
		return out
	}
	if !s.plan.Manifest.Early && !s.plan.mayOffer(s.self) { // it is not committed yet
		return out
	}
	if s.plan.Ended() != nil {
		s.waiting = ""
		s.history.shorten()
		return append(out, s.auction.dropOffers()...)
	}
	if !s.plan.mayOffer(s.self) && !s.plan.complete() && !s.overdue(now) { // any coordinator may end the job
		s.waiting = s.plan.awaitingSubmitter()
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
	switch {
	case s.plan.complete():
		if now.Sub(s.settled) < settleEvery {
			return out
		}
		s.settled = now
		return append(out, s.plan.settle())
	case s.plan.Ledger.Fact(protocol.Stopped) != nil:
		return append(out, s.windDown(now)...)
	case s.plan.quorums.awaitsSample(s.plan.lastResult()):
		return append(out, s.plan.drawSample())
	case len(s.plan.After.pending) > 0:
		waiting, effects := s.plan.After.decide(s.plan.Job)
		s.waiting = waiting
		return append(out, effects...)
	}
	return append(out, s.schedule(now)...)
}

// schedule frees the tasks of silent nodes, and then offers all that can run.
func (s *Steward) schedule(now time.Time) []Effect {
	out := s.claims.expire(now)
	out = append(out, s.retries.checkInputs()...)
	out = append(out, s.auction.closeOffers(now)...)
	if s.claims.empty() {
		out = append(out, s.space.next(now, s.cluster.capable, !s.cluster.mayBePartitioned(now))...)
	}
	offers, waiting := s.auction.offerReady(now)
	s.waiting = waiting
	out = append(out, offers...)
	out = append(out, s.speculator.takeBack(now)...)
	return append(out, s.speculator.speculate(now)...)
}

// role decides whether this node is the job's active coordinator. There is no election: a coordinator
// acts while all those that rank before it are silent, so two may act at once.
//
// Invariants:
//   - A coordinator's silence is measured from ranked at the earliest, so a change of the list never
//     makes this node take over from one that it has had no time to hear.
//   - After a takeover, this node only collects claims until since.
type role struct {
	node         peer.ID               // this node
	coordinators []peer.ID             // in rank order
	ranked       time.Time             // when coordinators last changed
	heard        map[peer.ID]time.Time // the last heartbeat of each other coordinator
	awake        time.Time             // this node stays passive until then; see Steward.Woke
	acting       bool
	since        time.Time // when this node became active, plus takeoverWait
}

func newRole(self peer.ID) role { return role{node: self, heard: map[peer.ID]time.Time{}} }

func (r *role) setCoordinators(now time.Time, ids []peer.ID) {
	if !slices.Equal(ids, r.coordinators) {
		r.coordinators = ids
		r.ranked = now
	}
}

func (r *role) heardFrom(now time.Time, id peer.ID) { r.heard[id] = now }

// hasTurn reports whether this node is a coordinator, and every higher-ranked one has been silent for
// protocol.RankWait.
func (r *role) hasTurn(now time.Time) bool {
	rank := slices.Index(r.coordinators, r.node)
	if rank < 0 || r.waking(now) {
		return false
	}
	for _, id := range r.coordinators[:rank] {
		last := r.heard[id]
		if last.Before(r.ranked) {
			last = r.ranked
		}
		if now.Sub(last) < protocol.RankWait {
			return false
		}
	}
	return true
}

// takeOver makes this node active. It collects claims until the given time.
func (r *role) takeOver(until time.Time) {
	r.acting = true
	r.since = until
}

// skipTakeover ends the wait for claims.
func (r *role) skipTakeover(now time.Time) { r.since = now }

func (r *role) stepDown() { r.acting = false }

// inCharge reports whether this node is active and has finished taking over.
func (r *role) inCharge(now time.Time) bool { return r.acting && !now.Before(r.since) }

// woke keeps this node passive until its peers have had time to reconnect.
func (r *role) woke(now time.Time) {
	r.awake = now.Add(protocol.RankWait)
	r.ranked = r.awake // higher-ranked coordinators cannot be heard before then
}

func (r *role) waking(now time.Time) bool { return now.Before(r.awake) }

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
	return append(s.auction.dropOffers(), Noted{Job: s.plan.Job, What: "stewardship given up", Peer: s.self})
}

// Begin lets the coordinator make offers without waiting for a takeover. The job has just been
// committed or started early, so there are no claims to collect.
func (s *Steward) Begin(now time.Time) []Effect {
	out := s.updateRole(now)
	s.role.skipTakeover(now)
	return append(out, s.Tick(now)...)
}

// judge decides when a job ends without a result. It only returns effects: the job has failed once the
// caller has recorded that in the ledger.
//
// Invariants:
//   - The evidence against a task comes from the ledger alone, so it survives a takeover.
//   - Failed or disputed runs do not fail the job while this node may be partitioned.
type judge struct {
	plan    *Plan
	cluster *cluster
	claims  *claimTracker
	once    *onceState

	idleSince time.Time // since when a stopped job has had no claims
}

// missedDeadline returns the effect that fails an overdue job.
func (j *judge) missedDeadline() Effect {
	deadline := j.plan.Manifest.RunUntil.Format(time.RFC3339)
	return Conclude{Job: j.plan.Job, Text: "the job did not end by its deadline, " + deadline}
}

// failure returns the effects that fail the job, if there is a reason to.
func (j *judge) failure(now time.Time) []Effect {
	if j.cluster.mayBePartitioned(now) {
		return nil
	}
	if text := j.undecidable(); text != "" {
		return []Effect{Conclude{Job: j.plan.Job, Text: text}}
	}
	if j.plan.Manifest.Policy.Once {
		return j.onceFailure(now)
	}
	if text := j.noNodeAvailable(); text != "" {
		return []Effect{Conclude{Job: j.plan.Job, Text: text}}
	}
	for _, k := range j.plan.Ledger.facts.failedTasks() {
		if r, _ := j.plan.Result(k); r == "" {
			if text := j.verdict(k); text != "" {
				return []Effect{Conclude{Job: j.plan.Job, Text: text}}
			}
		}
	}
	return nil
}

// verdict returns the reason that task k fails the job, or "". A failure is attributed to the
// program once two nodes have seen it, or the only node that can run the task.
func (j *judge) verdict(k protocol.Key) string {
	failures := j.plan.Ledger.Failures(k)
	if digest, known := j.plan.InputsDigest(k); known { // failures on other inputs prove nothing
		failures = slices.DeleteFunc(failures, func(f *protocol.Fact) bool { return f.Run.Inputs != digest })
	}
	seen := map[string]map[peer.ID]bool{}
	runs, broken, last := 0, map[peer.ID]bool{}, (*protocol.Fact)(nil)
	outOfMemory := 0
	for _, f := range failures {
		if f.Run.Memory > 0 { // the next run reserves more
			if outOfMemory++; outOfMemory > maxMemoryRetries {
				return j.plan.failureMessage(k, f)
			}
			continue
		}
		if !f.Run.Kind.Deterministic() {
			if blamesHost(f.Run) {
				runs, broken[f.By], last = runs+1, true, f
			}
			continue
		}
		evidence := fmt.Sprint(f.Run.Kind, f.Run.Code)
		if seen[evidence] == nil {
			seen[evidence] = map[peer.ID]bool{}
		}
		seen[evidence][f.By] = true
		if len(seen[evidence]) >= min(2, max(1, len(j.plan.eligible(k, j.cluster.capable(k.Stage))))) {
			return j.plan.failureMessage(k, f)
		}
	}
	if j.retriesExhausted(k, runs, broken) {
		return j.plan.failureMessage(k, last)
	}
	return ""
}

// failureMessage formats the message for a task that fails the job. If the task read only one file, the
// message starts with that file's name.
func (p *Plan) failureMessage(k protocol.Key, f *protocol.Fact) string {
	stage := p.Manifest.Stages[k.Stage]
	input, why := "", strings.TrimPrefix(f.Run.Text, fmt.Sprintf("%s task %s", stage.Kind, k)) // the run's message names the task too
	if over, found := strings.CutPrefix(why, " over "); found {
		if name, rest, found := strings.Cut(over, ": "); found {
			input, why = name+": ", rest
		}
	}
	text := fmt.Sprintf("%stask %s of stage %q failed on node %s: %s", input, k, stage.Name, f.By, strings.TrimPrefix(why, ": "))
	if len(f.Run.Tail) > 0 {
		text += "\n" + string(f.Run.Tail)
	}
	return protocol.Cut(text, protocol.MaxText)
}
