package scheduler

import (
	"maps"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// claim records that a node holds a task, as far as the coordinator knows.
type claim struct {
	by        peer.ID
	boot      uint64    // the boot ID in the heartbeat that confirmed the claim, or 0
	from      []peer.ID // earlier holders, from which it was stolen or on which it was abandoned
	until     time.Time
	awarded   time.Time
	predicted time.Duration // from the award to the task's end
	moved     bool          // its node is away from its data
	transfer  time.Duration // expected for the move; for a task at home, for the cheapest one, if any
	running   bool
	began     time.Time // when a heartbeat first reported it as running
	stopped   time.Time // when its node was last told to stop it
}

// claimIndex indexes claims by task and by node. A large mesh holds tens of thousands of short tasks,
// so a heartbeat or a receipt must not scan them all.
type claimIndex struct {
	of      map[protocol.Key]claim // modified only by set and drop
	by      map[peer.ID]map[protocol.Key]struct{}
	soonest time.Time              // no claim expires before this time
	victims map[protocol.Key]claim // see noteVictims
}

func newClaimIndex() *claimIndex {
	return &claimIndex{of: map[protocol.Key]claim{}, by: map[peer.ID]map[protocol.Key]struct{}{}, victims: map[protocol.Key]claim{}}
}

func (cs *claimIndex) set(k protocol.Key, c claim) {
	if old, held := cs.of[k]; !held || old.by != c.by {
		cs.drop(k)
		if cs.by[c.by] == nil {
			cs.by[c.by] = map[protocol.Key]struct{}{}
		}
		cs.by[c.by][k] = struct{}{}
	}
	cs.of[k] = c
	if c.until.Before(cs.soonest) {
		cs.soonest = c.until
	}
}

func (cs *claimIndex) drop(k protocol.Key) {
	c, held := cs.of[k]
	if !held {
		return
	}
	delete(cs.of, k)
	if delete(cs.by[c.by], k); len(cs.by[c.by]) == 0 {
		delete(cs.by, c.by)
	}
}

// noteVictims records the nodes from which a finished run's task was stolen. They claim the task a
// little longer, which must not delay its next run in a verified job.
func (cs *claimIndex) noteVictims(now time.Time, k protocol.Key) {
	if from := cs.of[k].from; len(from) > 0 {
		cs.victims[k] = claim{from: slices.Concat(from, first(maxHolders, cs.victims[k].from)), until: now.Add(stolenClaimTTL + protocol.PingEvery)}
	}
}

// outdated reports whether a node claims task k only because the task was stolen from it.
func (cs *claimIndex) outdated(now time.Time, k protocol.Key, by peer.ID) bool {
	v, noted := cs.victims[k]
	if noted && !v.until.After(now) {
		delete(cs.victims, k)
		return false
	}
	return noted && cs.of[k].by != by && slices.Contains(v.from, by)
}

// anyNode selects the claims of all nodes.
const anyNode peer.ID = ""

// matching returns the sorted tasks whose claims belong to a node and satisfy match.
func (cs *claimIndex) matching(of peer.ID, match func(protocol.Key, claim) bool) []protocol.Key {
	keys := maps.Keys(cs.by[of])
	if of == anyNode {
		keys = maps.Keys(cs.of)
	}
	var out []protocol.Key
	for k := range keys {
		if match(k, cs.of[k]) {
			out = append(out, k)
		}
	}
	slices.SortFunc(out, protocol.Key.Compare)
	return out
}

// anyExpired reports whether any claim has expired.
func (cs *claimIndex) anyExpired(now time.Time) bool {
	if cs.soonest.After(now) {
		return false
	}
	cs.soonest = now.Add(protocol.ClaimTTL)
	for _, c := range cs.of {
		if c.until.Before(cs.soonest) {
			cs.soonest = c.until
		}
	}
	return !cs.soonest.After(now)
}

// claimTracker knows which nodes hold the job's tasks. Claims are soft state: awards and heartbeats
// create them, they expire unless renewed, and they never enter the ledger (rule R6). A wrong claim
// therefore only delays or repeats a task.
//
// Invariants:
//   - A task has at most one primary and one backup claim. Further runs are not tracked.
//   - A backup claim whose primary is gone becomes the primary, at the latest in the next expire.
//   - Only a script's holder keeps its claims while it is offline; see silentHolders.
type claimTracker struct {
	plan     *Plan
	history  *history
	backoffs *nodeBackoffs

	primary *claimIndex
	backup  *claimIndex
	boots   map[peer.ID]uint64 // the boot ID in each node's last heartbeat
	runs    map[peer.ID]int    // the running tasks in each node's last heartbeat
	silent  map[peer.ID]bool   // offline nodes that keep their claims
	ran     time.Time          // when a task was last known to run
}

func newClaimTracker(plan *Plan, history *history, backoffs *nodeBackoffs) *claimTracker {
	return &claimTracker{
		plan: plan, history: history, backoffs: backoffs,
		primary: newClaimIndex(), backup: newClaimIndex(),
		boots: map[peer.ID]uint64{}, runs: map[peer.ID]int{},
	}
}

// empty reports whether no node holds a task.
func (t *claimTracker) empty() bool { return len(t.primary.of) == 0 && len(t.backup.of) == 0 }

// holders returns the node of each claim, in a fixed order.
func (t *claimTracker) holders() []peer.ID {
	var out []peer.ID
	for _, claims := range []*claimIndex{t.primary, t.backup} {
		for _, k := range sortedKeys(claims.of) {
			out = append(out, claims.of[k].by)
		}
	}
	return out
}

// awarded records that task k has just been awarded, as its first run or as a backup.
func (t *claimTracker) awarded(now time.Time, k protocol.Key, c claim, isBackup bool) {
	c.awarded = now
	c.until = now.Add(timeoutsOf(t.plan.Manifest).claim)
	if isBackup {
		t.backup.set(k, c)
	} else {
		t.primary.set(k, c)
	}
}

// forgetHeartbeats drops what the nodes' last heartbeats said about the nodes themselves.
func (t *claimTracker) forgetHeartbeats() {
	clear(t.boots)
	clear(t.runs)
}

// nodesChanged frees the claims of nodes that are offline or have restarted.
func (t *claimTracker) nodesChanged(now time.Time, nodes []Node, change viewChange) []Effect {
	boots := map[peer.ID]uint64{} // of the nodes that may have restarted
	for i := range nodes {
		n := &nodes[i]
		returned := t.silent[n.ID] && change.alive[n.ID]
		if returned || change.restarted[n.ID] {
			boots[n.ID] = n.Boot
		}
	}
	t.silent = t.silentHolders(nodes, change.alive)
	offline := func(_ protocol.Key, c claim) bool { return !change.alive[c.by] && !t.silent[c.by] }
	restarted := func(_ protocol.Key, c claim) bool {
		boot, mayHave := boots[c.by]
		return mayHave && c.boot != boot && now.Sub(c.awarded) > awardGrace/2
	}
	out := t.free(now, anyNode, offline, "its node is offline")
	return append(out, t.free(now, anyNode, restarted, "its node restarted")...)
}

// returned frees the tasks that a node has given back, which do not count as lost claims of that node.
func (t *claimTracker) returned(now time.Time, from peer.ID, tasks []protocol.Key) []Effect {
	before := t.backoffs.dropped[from]
	out := t.free(now, from, func(k protocol.Key, _ claim) bool { return slices.Contains(tasks, k) }, whyGivenBack)
	t.backoffs.resetDropped(from, before)
	return out
}

// stop tells the holder of task k to stop it, at most every stopEvery. The claim stays.
func (t *claimTracker) stop(now time.Time, k protocol.Key) []Effect {
	c, held := t.primary.of[k]
	if !held || now.Sub(c.stopped) < stopEvery {
		return nil
	}
	c.stopped = now
	t.primary.set(k, c)
	return []Effect{Send{To: c.by, Message: &protocol.Release{Job: t.plan.Job, Tasks: []protocol.Key{k}}}}
}

// revoke drops the primary claim on task k, and ignores its node's heartbeats about it for a while. It
// returns that node.
func (t *claimTracker) revoke(now time.Time, k protocol.Key) peer.ID {
	holder := t.primary.of[k].by
	t.primary.drop(k)
	t.primary.victims[k] = claim{from: []peer.ID{holder}, until: now.Add(protocol.ClaimTTL)}
	return holder
}

// abandonPrimary makes the backup run of task k its primary run, and stops tracking the former one.
func (t *claimTracker) abandonPrimary(k protocol.Key) {
	former, c := t.primary.of[k], t.backup.of[k]
	c.from = append(first(maxHolders, former.from), former.by)
	t.primary.set(k, c)
	t.backup.drop(k)
}

// expire drops the expired claims.
func (t *claimTracker) expire(now time.Time) []Effect {
	if !t.primary.anyExpired(now) && !t.backup.anyExpired(now) {
		t.promote()
		return nil
	}
	return t.free(now, anyNode, func(_ protocol.Key, c claim) bool { return !c.until.After(now) }, "its node stopped sending heartbeats")
}

// free drops a node's matching claims. If such a task has a backup run, that run becomes the
// primary.
func (t *claimTracker) free(now time.Time, of peer.ID, match func(protocol.Key, claim) bool, why string) []Effect {
	var out []Effect
	never := map[peer.ID]bool{} // nodes that lost a task before starting it
	for _, claims := range []*claimIndex{t.backup, t.primary} {
		for _, k := range claims.matching(of, match) {
			c := claims.of[k]
			claims.drop(k)
			if !c.running && !c.awarded.IsZero() {
				never[c.by] = true
			}
			if t.plan.available(k) {
				continue
			}
			t.history.note(now, protocol.Event{Kind: protocol.EventLost, Tasks: []protocol.Key{k}, Peer: c.by, Text: why})
			out = append(out, Noted{Job: t.plan.Job, What: "claim lost", Task: k, Peer: c.by, Why: why})
		}
	}
	for id := range never {
		t.backoffs.droppedClaim(now, id)
	}
	t.promote()
	return out
}

// A node that bids but never starts its tasks, for example because its disk is full, is asked with
// exponential backoff until it delivers a result.
const (
	dropThreshold  = 2
	minDropBackoff = 500 * time.Millisecond
	maxDropBackoff = 5 * time.Second
)

// nodeBackoffs remembers how nodes have responded to the job's offers, and when each may be asked again.
//
// Invariants:
//   - Every backoff ends at a fixed time, so no node is excluded for good.
//   - A node's receipt ends its backoff at once, and resets its count of dropped claims.
type nodeBackoffs struct {
	askAfter map[peer.ID]time.Time // the earliest time to ask each node again
	refused  map[peer.ID]string    // the reasons of the nodes that refused their last offer
	dropped  map[peer.ID]int       // consecutive claims that a node lost before starting them
	lastFree peer.ID               // the sender of the last receipt or wake-up, which has a free slot
}

func newNodeBackoffs() *nodeBackoffs {
	return &nodeBackoffs{askAfter: map[peer.ID]time.Time{}, refused: map[peer.ID]string{}, dropped: map[peer.ID]int{}}
}

// active reports whether a node must not be asked yet.
func (nb *nodeBackoffs) active(now time.Time, id peer.ID) bool { return nb.askAfter[id].After(now) }

// willing reports whether a node is expected to accept tasks and start them.
func (nb *nodeBackoffs) willing(id peer.ID) bool {
	return nb.refused[id] == "" && nb.dropped[id] < dropThreshold
}

// start begins a node's backoff, in place of any other.
func (nb *nodeBackoffs) start(id peer.ID, until time.Time) { nb.askAfter[id] = until }

// end lets a node be asked at once.
func (nb *nodeBackoffs) end(id peer.ID) { delete(nb.askAfter, id) }

// refuse records that a node has refused or ignored an offer, and begins its backoff.
func (nb *nodeBackoffs) refuse(id peer.ID, why string, until time.Time) {
	nb.refused[id] = why
	nb.start(id, until)
}

func (nb *nodeBackoffs) forgetRefusal(id peer.ID) { delete(nb.refused, id) }

// hasRoom records that a node has a free slot.
func (nb *nodeBackoffs) hasRoom(id peer.ID) {
	nb.end(id)
	nb.lastFree = id
}

// delivered records a node's receipt.
func (nb *nodeBackoffs) delivered(id peer.ID) {
	nb.hasRoom(id)
	delete(nb.dropped, id)
}

// droppedClaim records that a node has lost tasks before it started them.
func (nb *nodeBackoffs) droppedClaim(now time.Time, id peer.ID) {
	nb.dropped[id]++
	if n := nb.dropped[id]; n >= dropThreshold {
		nb.start(id, now.Add(backoff(minDropBackoff, n, maxDropBackoff)))
	}
}

// resetDropped restores an earlier count of a node's dropped claims.
func (nb *nodeBackoffs) resetDropped(id peer.ID, count int) {
	if count == 0 {
		delete(nb.dropped, id)
	} else {
		nb.dropped[id] = count
	}
}

// promote turns backup runs into primary runs where the primary is gone.
func (t *claimTracker) promote() {
	for _, k := range sortedKeys(t.backup.of) {
		if _, held := t.primary.of[k]; !held {
			t.primary.set(k, t.backup.of[k])
			t.backup.drop(k)
		}
	}
}
