package scheduler

import (
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/backoff"
)

// A node that bids but never starts its tasks, for example because its disk is full, is asked with
// exponential backoff until it delivers a result.
const dropThreshold = 2

// dropBackoff is doubled for each dropped claim, so the first wait, at dropThreshold, is 2 s.
var dropBackoff = backoff.Policy{First: 500 * time.Millisecond, Max: 5 * time.Second}

// nodeBackoffs remembers how nodes have responded to the job's offers, and when each may be asked again.
//
// Invariants:
//   - Every backoff ends at a fixed time, so no node is excluded permanently.
//   - A node's receipt ends its backoff at once, and resets its count of dropped claims.
//   - Before openUntil, open has every live node that is not backing off, and no node that is.
type nodeBackoffs struct {
	askAfter map[peer.ID]time.Time // the earliest time to ask each node again
	refused  map[peer.ID]string    // the reasons of the nodes that refused their last offer
	dropped  map[peer.ID]int       // consecutive claims that a node lost before starting them
	lastFree peer.ID               // the sender of the last receipt or wake-up, which has a free slot

	open      []peer.ID // sorted
	openUntil time.Time // no backoff ends by itself before then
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
func (nb *nodeBackoffs) start(id peer.ID, until time.Time) {
	nb.askAfter[id] = until
	if at, found := slices.BinarySearch(nb.open, id); found {
		nb.open = slices.Delete(nb.open, at, at+1)
	}
	if until.Before(nb.openUntil) {
		nb.openUntil = until
	}
}

// end lets a node be asked at once.
func (nb *nodeBackoffs) end(id peer.ID) {
	delete(nb.askAfter, id)
	if at, found := slices.BinarySearch(nb.open, id); !found {
		nb.open = slices.Insert(nb.open, at, id)
	}
}

// openNodes returns the sorted IDs of the nodes that are not backing off, which may include some that have left. In a
// busy mesh they are few, because every other node has a ticket. The caller must not keep the result.
func (nb *nodeBackoffs) openNodes(now time.Time, live []Node) []peer.ID {
	if now.Before(nb.openUntil) {
		return nb.open
	}
	nb.open = nb.open[:0]
	nb.openUntil = now.Add(maxRest)
	for i := range live {
		until := nb.askAfter[live[i].ID]
		if !until.After(now) {
			nb.open = append(nb.open, live[i].ID)
		} else if until.Before(nb.openUntil) {
			nb.openUntil = until
		}
	}
	return nb.open
}

// forgetOpen must be called when the live nodes change.
func (nb *nodeBackoffs) forgetOpen() { nb.openUntil = time.Time{} }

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
		nb.start(id, now.Add(dropBackoff.Delay(n)))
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
