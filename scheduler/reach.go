package scheduler

import (
	"cmp"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// Reach decides whether a node is on the smaller side of a partition (rule R33). All its coordinators share one.
//
// The node is outnumbered while it reaches no majority of the eligible nodes that were live within protocol.Grace and
// were not seen to exit. In a tie, the half with the lowest ID goes on. Eligible are the stationary storing nodes, or the
// portable ones if there is no other.
//
// A node that has started or woken does not know who was live, or who has ended a job before it stopped. It counts every
// member as lost at that moment, and wins no tie.
type Reach struct {
	awake   time.Time
	wasLive map[peer.ID]bool      // at the last update
	lost    map[peer.ID]time.Time // when each missing node was last found to have gone

	since, until time.Time // the latest loss that counts, and the end of the hold; zero without one
}

// loss is a node that may be running on another side.
type loss struct {
	id     peer.ID
	at     time.Time
	wasMet bool // since this node started or woke
}

// NewReach returns the Reach of a node that has just started.
func NewReach(now time.Time) *Reach {
	r := &Reach{}
	r.Woke(now)
	return r
}

// Woke reports that the node was suspended.
func (r *Reach) Woke(now time.Time) {
	*r = Reach{awake: now, wasLive: map[peer.ID]bool{}, lost: map[peer.ID]time.Time{}}
}

// Update sets the live nodes, and the members that are expected back.
func (r *Reach) Update(now time.Time, live, missing []Node) {
	hasStationary := slices.ContainsFunc(live, isStationaryStore) || slices.ContainsFunc(missing, isStationaryStore)
	isEligible := func(n *Node) bool {
		isOutranked := n.Portable && hasStationary
		return !n.NoStore && !n.Guest && !isOutranked
	}

	var losses []loss
	lost := map[peer.ID]time.Time{}
	for i := range missing {
		n := &missing[i]
		at, wasMet := r.lost[n.ID]
		if r.wasLive[n.ID] {
			at, wasMet = now, true
		}
		if wasMet {
			lost[n.ID] = at
		}
		if isEligible(n) && (n.Silent || !wasMet) {
			losses = append(losses, loss{id: n.ID, at: cmp.Or(at, r.awake), wasMet: wasMet})
		}
	}
	r.lost = lost

	var reached []peer.ID
	clear(r.wasLive)
	for i := range live {
		r.wasLive[live[i].ID] = true
		if isEligible(&live[i]) {
			reached = append(reached, live[i].ID)
		}
	}
	r.setHold(reached, losses)
}

// setHold finds the time at which enough of the losses are old.
func (r *Reach) setHold(reached []peer.ID, losses []loss) {
	r.since, r.until = time.Time{}, time.Time{}
	if len(reached) == 0 { // a laptop without a stationary node has its own rule
		return
	}
	slices.SortFunc(losses, func(a, b loss) int { return a.at.Compare(b.at) })
	for ; !outnumbers(reached, losses); losses = losses[1:] {
		r.since = losses[len(losses)-1].at
		r.until = losses[0].at.Add(protocol.Grace)
	}
}

func outnumbers(reached []peer.ID, losses []loss) bool {
	if len(reached) != len(losses) {
		return len(reached) > len(losses)
	}
	lowest := slices.Min(reached)
	return !slices.ContainsFunc(losses, func(l loss) bool { return l.id < lowest || !l.wasMet })
}

// holds reports whether the node is outnumbered by nodes that may know a job of the given age. R may be nil.
func (r *Reach) holds(now, created time.Time) bool {
	return r != nil && now.Before(r.until) && created.Before(r.since)
}
