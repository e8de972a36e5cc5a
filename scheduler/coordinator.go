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
type Steward struct {
	plan *Plan
	self peer.ID
	rng  *rand.Rand

	nodes        []Node    // the live nodes, sorted by ID
	gone         []Node    // the last known state of departed nodes, most recent first
	members      []peer.ID // the live nodes that may be coordinators
	byRank       []peer.ID // the first members in the job's rank order
	coordinators []peer.ID
	ranked       time.Time // when coordinators last changed
	awake        time.Time // this node stays passive until then; see Woke
	heard        map[peer.ID]time.Time
	boots        map[peer.ID]uint64
	runs         map[peer.ID]int  // the running tasks in each node's last heartbeat
	silent       map[peer.ID]bool // offline nodes that keep their claims; see silentHolders

	acting    bool
	since     time.Time // when this node became active, plus takeoverWait
	claims    *claims
	offers    map[uint64]*offer
	askAfter  map[peer.ID]time.Time // the earliest time to ask each node again
	refused   map[peer.ID]string    // the reasons of the nodes that refused their last offer
	tickets   tickets
	unchecked map[protocol.Key]bool // tasks that failed to read an input; see checkInputs
	settled   time.Time
	waiting   string
	took      []durations // by stage
	lastFree  peer.ID     // the sender of the last receipt, which has a free slot
	sources   []peer.ID   // the nodes that hold all inputs of the first stage
	clock     *Clock      // for absolute deadlines; nil means the local clock
	pace      pace
	traffic   traffic
	locality  locality
	space     spaceWait

	inputRetries  map[protocol.Key]inputBackoff // tasks that could not read an input
	failedAt      map[protocol.Key]time.Time
	fewSince      time.Time       // since when fewer nodes have been live than the job was committed to
	dropped       map[peer.ID]int // consecutive claims that a node lost before starting them
	backups       *claims         // the claims of backup runs
	speculated    time.Time       // the last search for stragglers
	history       history
	unplacedSince time.Time // since when ready tasks have found no room

	once  onceState
	begun time.Time // when a task was last awarded
	ran   time.Time // when a task was last known to run
	idle  time.Time // since when a stopped job has had no claims
	waits bool      // see noteRest
}

// NewSteward returns the coordinator of a plan's job on node self.
func NewSteward(plan *Plan, self peer.ID, rng *rand.Rand) *Steward {
	refused := map[peer.ID]string{}
	return &Steward{
		plan: plan, self: self, rng: rng, once: newOnceState(), traffic: newTraffic(plan.Manifest),
		heard: map[peer.ID]time.Time{}, boots: map[peer.ID]uint64{}, runs: map[peer.ID]int{},
		claims: newClaims(), offers: map[uint64]*offer{},
		askAfter: map[peer.ID]time.Time{}, refused: refused, space: newSpaceWait(plan, refused), unchecked: map[protocol.Key]bool{},
		took: make([]durations, len(plan.Manifest.Stages)), pace: pace{}, backups: newClaims(),
		inputRetries: map[protocol.Key]inputBackoff{}, failedAt: map[protocol.Key]time.Time{}, dropped: map[peer.ID]int{},
	}
}

// Stewards returns the job's current coordinators, in rank order.
func (s *Steward) Stewards() []peer.ID { return s.coordinators }

// SetSources sets the nodes that hold all inputs of the first stage. Awards pass them on as a hint.
func (s *Steward) SetSources(ids []peer.ID) { s.sources = first(maxHolders, ids) }

// Acting reports whether this node is the active coordinator, which offers the job's tasks.
func (s *Steward) Acting() bool { return s.acting }

// Waiting returns the reason that no task of the job can run, or "".
func (s *Steward) Waiting() string { return s.waiting }

// SetNodes sets the live nodes, and any known ones that are offline. Nodes that are gone or have
// restarted lose their claims.
func (s *Steward) SetNodes(now time.Time, nodes []Node) []Effect {
	known := s.nodes
	started := map[peer.ID]uint64{} // the boot IDs of nodes that may have restarted
	s.nodes = slices.DeleteFunc(slices.Clone(nodes), func(n Node) bool { return n.Offline })
	slices.SortFunc(s.nodes, func(a, b Node) int { return cmp.Compare(a.ID, b.ID) })
	var ids []peer.ID
	joined, alive := false, make(map[peer.ID]bool, len(s.nodes))
	for _, n := range s.nodes {
		alive[n.ID] = true
		at, there := slices.BinarySearchFunc(known, n.ID, func(k Node, id peer.ID) int { return cmp.Compare(k.ID, id) })
		joined = joined || !there
		if there && known[at].Boot != n.Boot || s.silent[n.ID] {
			started[n.ID] = n.Boot
		}
		if n.stores() {
			ids = append(ids, n.ID)
		}
	}
	s.gone = departed(alive, nodes, known, s.gone)
	if !slices.Equal(ids, s.members) { // ranking hashes every member, and SetNodes is called every second
		s.members, s.byRank = ids, Stewards(s.plan.Job, s.plan.Manifest.Copies, ids)
	}
	if ranks := s.plan.coordinators(s.byRank, s.nodes); !slices.Equal(ranks, s.coordinators) {
		s.coordinators, s.ranked = ranks, now
	}
	if joined {
		clear(s.inputRetries) // the new node may have a missing input
	}
	s.countNodes(now)
	forgetLostTickets(s, now)
	s.silent = silentHolders(s, nodes, alive)
	return append(
		s.free(now, anyNode, func(_ protocol.Key, c claim) bool { return !alive[c.by] && !s.silent[c.by] }, "its node is offline"),
		s.free(now, anyNode, func(_ protocol.Key, c claim) bool {
			boot, anew := started[c.by]
			return anew && c.boot != boot && now.Sub(c.awarded) > awardGrace/2
		}, "its node restarted")...)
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

// Involved returns the nodes that hold or have finished tasks of the job. They must be told how it
// ended, so that they can forget it.
func (s *Steward) Involved() []peer.ID {
	out := slices.Sorted(maps.Keys(s.plan.Ledger.workers()))
	for _, claims := range []*claims{s.claims, s.backups} {
		for _, k := range sortedKeys(claims.of) {
			out = appendNew(out, claims.of[k].by)
		}
	}
	return out
}

// Fellow records a heartbeat from another coordinator that knows the job.
func (s *Steward) Fellow(now time.Time, from peer.ID) { s.heard[from] = now }

// Pinged handles a worker's heartbeat, which lists the tasks that it holds. Awarded tasks that are
// not listed become free again, after a grace period for the award to arrive, or at once if the
// worker has restarted.
func (s *Steward) Pinged(now time.Time, from peer.ID, boot uint64, held []protocol.Key, running int) []Effect {
	restarted := s.boots[from] != 0 && s.boots[from] != boot
	s.boots[from], s.runs[from] = boot, running
	holds := make(map[protocol.Key]bool, len(held))
	for i, k := range held {
		if !s.plan.tasks.contains(k) || s.served(k, from) || s.claims.outdated(now, k, from) {
			continue
		}
		holds[k] = true
		s.claimedBy(now, from, boot, k, i < running)
	}
	return s.free(now, from, func(k protocol.Key, c claim) bool {
		return !holds[k] && (restarted || now.Sub(c.awarded) > timeoutsOf(s.plan.Manifest).award)
	}, "its node no longer holds it")
}

// served reports whether a node has already delivered task k. It keeps claiming the task until all
// coordinators have acknowledged the receipt, but has room for other tasks in the meantime.
func (s *Steward) served(k protocol.Key, by peer.ID) bool {
	return (s.plan.available(k) || s.plan.distrusted[by]) && s.plan.voted(k, by) || slices.Contains(s.plan.voters[k], by)
}

// claimedBy records that a node holds task k, as the primary run or, if another node has that, as
// the backup.
func (s *Steward) claimedBy(now time.Time, from peer.ID, boot uint64, k protocol.Key, running bool) {
	claims := s.claims
	if c, known := s.claims.of[k]; known && c.by != from && c.until.After(now) {
		if slices.Contains(c.from, from) {
			return // a victim claims a stolen task a little longer, or the run was abandoned
		}
		claims = s.backups
		if c, known := s.backups.of[k]; known && c.by != from && c.until.After(now) {
			return // a third run is not tracked
		}
	}
	c := claims.of[k]
	if c.by != from {
		c = claim{by: from}
	}
	c.until, c.boot = now.Add(timeoutsOf(s.plan.Manifest).claim), boot
	if running {
		s.ran = now
	}
	if running && !c.running {
		c.running, c.began = true, now
		s.noteStart(now, k, from)
	}
	claims.set(k, c)
	if s.backups.of[k].by == s.claims.of[k].by {
		s.backups.drop(k)
	}
}

// Stolen notes that a node has taken tasks from another's queue.
func (s *Steward) Stolen(now time.Time, by peer.ID, m *protocol.Stolen) {
	for _, k := range m.Tasks {
		if !s.plan.tasks.contains(k) || s.plan.isDone(k) {
			continue
		}
		if c, held := s.claims.of[k]; held && c.by != m.From {
			continue
		}
		was := s.claims.of[k]
		c := claim{by: by, from: append(first(maxHolders, was.from), m.From), until: now.Add(timeoutsOf(s.plan.Manifest).claim), awarded: now}
		c.transfer, c.moved = was.transfer, was.transfer > 0
		s.claims.set(k, c)
		s.traffic.anyMoved = s.traffic.anyMoved || c.moved
		s.history.note(now, protocol.Event{Kind: protocol.EventStolen, Tasks: []protocol.Key{k}, Peer: by, Peers: []peer.ID{m.From}})
	}
}

// Received handles a receipt that has just entered the ledger. It ends the task's claim, notes that
// the worker has room, and tells other nodes that run the task to stop.
func (s *Steward) Received(now time.Time, r *protocol.Receipt) []Effect {
	s.locality.count(r.Task, false)
	s.traffic.finished(now, r, s.claims.of[r.Task].moved && s.claims.of[r.Task].by == r.Worker)
	for _, claims := range []*claims{s.claims, s.backups} {
		if c, held := claims.of[r.Task]; held && c.by == r.Worker {
			if !c.awarded.IsZero() {
				s.pace.note(r.Worker, c.predicted, now.Sub(c.awarded))
			}
			if s.plan.Manifest.Policy.Verifies() {
				claims.noteVictims(now, r.Task)
			}
			claims.drop(r.Task)
		}
	}
	s.history.note(now, protocol.Event{
		Kind: protocol.EventDone, Tasks: []protocol.Key{r.Task}, Peer: r.Worker, Took: r.Took, CommandsFailed: r.Outcome().FailedItems,
	})
	s.took[r.Task.Stage].add(r.Took)
	delete(s.askAfter, r.Worker)
	delete(s.dropped, r.Worker)
	s.lastFree = r.Worker
	s.space.progressed()
	return s.release(now, r)
}

// FailedRun handles a failed run that has just entered the ledger.
func (s *Steward) FailedRun(now time.Time, by peer.ID, run *protocol.Failure) {
	s.failedAt[run.Task] = now
	if run.Kind == protocol.FailInput {
		s.backOff(now, run)
		s.unchecked[run.Task] = true
	}
	s.space.failed(by, run)
	s.history.note(now, protocol.Event{Kind: protocol.EventFailed, Tasks: []protocol.Key{run.Task}, Peer: by, Text: protocol.Cut(run.Text, protocol.MaxName)})
	for _, claims := range []*claims{s.claims, s.backups} {
		if claims.of[run.Task].by == by && !run.IsWithdrawal() {
			claims.drop(run.Task)
		}
	}
	s.promote()
}

// Tick takes over or steps down, closes offers, decides whether the job has failed, settles the
// result, and offers ready tasks.
func (s *Steward) Tick(now time.Time) []Effect {
	defer noteRest(s, now)
	out := s.updateRole(now)
	if !s.acting || now.Before(s.since) || !s.plan.Manifest.Early && !s.plan.mayOffer(s.self) {
		return out
	}
	if s.plan.Ended() != nil {
		s.waiting = ""
		s.history.shorten()
		return append(out, s.dropOffers()...)
	}
	if !s.plan.mayOffer(s.self) && !s.plan.complete() && !s.overdue(now) { // any coordinator may end the job
		s.waiting = s.plan.awaitingSubmitter()
		return out
	}
	if effects := s.judge(now); effects != nil {
		return append(out, effects...)
	}
	out = append(out, judgeWithdrawn(s, now)...)
	out = append(out, s.plan.After.record(s.plan.Job, len(s.claims.of) > 0 || s.plan.Done() > 0)...)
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
	out = append(out, s.expire(now)...)
	out = append(out, s.checkInputs()...)
	out = append(out, s.closeOffers(now)...)
	if len(s.claims.of)+len(s.backups.of) == 0 {
		out = append(out, s.space.next(now, s.capable, !s.mayBePartitioned(now))...)
	}
	out = append(out, s.offerReady(now)...)
	out = append(out, takeBack(s, now)...)
	return append(out, s.speculate(now)...)
}

// updateRole makes this node active if every higher-ranked coordinator has been silent for
// protocol.RankWait, and passive otherwise.
func (s *Steward) updateRole(now time.Time) []Effect {
	me := slices.Index(s.coordinators, s.self)
	turn := me >= 0 && !s.Waking(now)
	for _, before := range first(max(me, 0), s.coordinators) {
		last := s.heard[before]
		if last.Before(s.ranked) {
			last = s.ranked
		}
		turn = turn && now.Sub(last) >= protocol.RankWait
	}
	if turn == s.acting {
		return nil
	}
	if !turn {
		return s.stepDown(now, "a higher-ranked coordinator is active")
	}
	s.acting = true
	s.history.note(now, protocol.Event{Kind: protocol.EventSteward, Peer: s.self, Text: "offers the tasks from now on"})
	s.since = now.Add(timeoutsOf(s.plan.Manifest).takeover)
	out := []Effect{Noted{Job: s.plan.Job, What: "stewardship taken up", Peer: s.self}}
	for _, id := range s.coordinators {
		if id != s.self {
			out = append(out, Send{To: id, Message: s.plan.Ledger.Announce(true, true)})
		}
	}
	return out
}

// stepDown makes this node passive.
func (s *Steward) stepDown(now time.Time, why string) []Effect {
	s.acting = false
	s.history.note(now, protocol.Event{Kind: protocol.EventSteward, Peer: s.self, Text: "steps down: " + why})
	return append(s.dropOffers(), Noted{Job: s.plan.Job, What: "stewardship given up", Peer: s.self})
}

// Begin lets the coordinator make offers without waiting for a takeover. The job has just been
// committed or started early, so there are no claims to collect.
func (s *Steward) Begin(now time.Time) []Effect {
	out := s.updateRole(now)
	s.since = now
	return append(out, s.Tick(now)...)
}

// judge returns the effects that fail the job, if there is a reason to.
func (s *Steward) judge(now time.Time) []Effect {
	if until := s.plan.Manifest.RunUntil; s.overdue(now) {
		return []Effect{Conclude{Job: s.plan.Job, Text: fmt.Sprintf("the job did not end by its deadline, %s", until.Format(time.RFC3339))}}
	}
	if s.mayBePartitioned(now) {
		return nil
	}
	if text := s.undecidable(); text != "" {
		return []Effect{Conclude{Job: s.plan.Job, Text: text}}
	}
	if s.plan.Manifest.Policy.Once {
		return s.judgeOnce(now)
	}
	if text := noNodeAvailable(s); text != "" {
		return []Effect{Conclude{Job: s.plan.Job, Text: text}}
	}
	for _, k := range s.plan.Ledger.facts.failedTasks() {
		if r, _ := s.plan.Result(k); r == "" {
			if failure := s.verdict(k); failure != nil {
				return []Effect{s.plan.failedBy(k, failure)}
			}
		}
	}
	return nil
}

// verdict returns the run with which task k fails the job, or nil. A failure is attributed to the
// program once two nodes have seen it, or the only node that can run the task.
func (s *Steward) verdict(k protocol.Key) *protocol.Fact {
	failures := s.plan.Ledger.Failures(k)
	if digest, known := s.plan.InputsDigest(k); known { // failures on other inputs prove nothing
		failures = slices.DeleteFunc(failures, func(f *protocol.Fact) bool { return f.Run.Inputs != digest })
	}
	seen := map[string]map[peer.ID]bool{}
	runs, broken, last := 0, map[peer.ID]bool{}, (*protocol.Fact)(nil)
	outOfMemory := 0
	for _, f := range failures {
		if f.Run.Memory > 0 { // the next run reserves more
			if outOfMemory++; outOfMemory > maxMemoryRetries {
				return f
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
		if len(seen[evidence]) >= min(2, max(1, len(s.plan.eligible(k, s.capable(k.Stage))))) {
			return f
		}
	}
	if s.retriesExhausted(k, runs, broken) {
		return last
	}
	return nil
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
