package scheduler

import (
	"maps"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/lists"
	"github.com/meshnode/meshnode/scheduler/internal/worker"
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
	preempts  bool          // its award needed the room of preemptible scripts
	unstarted bool          // it expires early; see protocol.Claim
	running   bool
	isParent  bool      // see protocol.Claim
	began     time.Time // when a heartbeat first reported it as running
	since     time.Time // when its node says that it began; zero if this coordinator has awarded it
	stopped   time.Time // when its node was last told to stop it
	replica   replicaClaim

	generation int64 // see protocol.Claim
	stopping   bool  // its node has reported that it is stopping the run
	superseded bool  // this coordinator has preferred another run
}

// runTime returns how long the claim's task has been running.
func (c claim) runTime(now time.Time) time.Duration {
	if !c.since.IsZero() && c.since.Before(c.began) {
		return max(0, now.Sub(c.since))
	}
	return max(0, now.Sub(c.began))
}

// claimIndex indexes claims by task and by node. A large mesh holds tens of thousands of short tasks,
// so a heartbeat or a receipt must not scan them all.
type claimIndex struct {
	of      map[protocol.Key]claim // modified only by set and drop
	by      map[peer.ID]map[protocol.Key]struct{}
	tasks   taskSet                // the claimed tasks
	soonest time.Time              // no claim expires before this time
	victims map[protocol.Key]claim // see noteVictims
}

func newClaimIndex() *claimIndex {
	return &claimIndex{
		of: map[protocol.Key]claim{}, by: map[peer.ID]map[protocol.Key]struct{}{}, tasks: taskSet{}, victims: map[protocol.Key]claim{},
	}
}

func (cs *claimIndex) set(k protocol.Key, c claim) {
	if old, held := cs.of[k]; !held || old.by != c.by {
		cs.drop(k)
		if cs.by[c.by] == nil {
			cs.by[c.by] = map[protocol.Key]struct{}{}
		}
		cs.by[c.by][k] = struct{}{}
		cs.tasks.set(k, true)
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
	cs.tasks.set(k, false)
	delete(cs.by[c.by], k)
	if len(cs.by[c.by]) == 0 {
		delete(cs.by, c.by)
	}
}

// noteVictims records the nodes from which a finished run's task was stolen. They claim the task a
// little longer, which must not delay its next run in a verified job.
func (cs *claimIndex) noteVictims(now time.Time, k protocol.Key) {
	if from := cs.of[k].from; len(from) > 0 {
		cs.victims[k] = claim{from: slices.Concat(from, lists.First(maxHolders, cs.victims[k].from)), until: now.Add(worker.StolenClaimTTL + protocol.PingEvery)}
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
