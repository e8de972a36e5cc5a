package scheduler

import (
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// placer decides where a job's tasks run. There are four: [auction] asks any capable nodes for bids, [gang]
// gathers seats for ranks, [chosenPlacer] asks the only node that may run a task, and [spreader] spreads the
// replicas of a service. The last three use the job's auction for their ordinary offers.
//
// Invariant: a placer starts nothing that its controller has not asked for in the same tick, except by awarding
// an offer that is already open.
type placer interface {
	// place offers the tasks that the controller wants. It also returns why one cannot run, if it has met one.
	place(now time.Time) ([]Effect, wait)
	// bid handles a reply to an offer, or a wake-up. It calls tick if that lets the job proceed at once.
	bid(now time.Time, from peer.ID, b *protocol.Bid, tick func(time.Time) []Effect) []Effect
	// returned learns from the tasks that a node has given back, while they are still claimed.
	returned(now time.Time, from peer.ID, m *protocol.Return)
	// giveUp cancels all offers, and gives up all tickets and reserved seats.
	giveUp() []Effect
	// backlog describes what waits for room.
	backlog() backlog
	// bestPlace returns the job's best place on any node's waitlist, or 0.
	bestPlace() int
	// whyIdle explains why no task has run for a while, although place has met no obstacle.
	whyIdle(now time.Time) wait
	// whyDeclined returns why a capable node has not taken the next task, or "" if it has given no reason.
	whyDeclined(node peer.ID) string
}

// backlog describes the tasks that wait for room.
type backlog struct {
	hasTickets bool
	awaitsBids bool // a timeout is near
	mayLeave   int  // how many ready tasks may go to other regions
}

// newPlacer returns the placer of a job that is not a service.
func (s *Steward) newPlacer() placer {
	switch m := s.plan.Manifest; {
	case m.Ranks.Nodes > 0:
		return newGang(s)
	case m.Policy.Once:
		return &chosenPlacer{auction: s.auction, once: s.once, shell: s.shell}
	}
	return s.auction
}

// restriction limits one round of an auction's offers.
type restriction interface {
	// skips reports whether a ready task must not be offered in this round.
	skips(k protocol.Key) bool
	// narrow returns those of the ready tasks that may share an offer with the first, and the nodes to ask.
	narrow(keys []protocol.Key, capable []Node) ([]protocol.Key, []Node)
	// setAside is called if no node can be asked for a task. If it returns true, other tasks may still find a
	// node, and skips must return true for this one from now on.
	setAside(k protocol.Key) bool
}

// unrestricted lets an auction offer any task to any capable node.
type unrestricted struct{}

func (unrestricted) skips(protocol.Key) bool { return false }

func (unrestricted) narrow(keys []protocol.Key, capable []Node) ([]protocol.Key, []Node) {
	return keys, capable
}

func (unrestricted) setAside(protocol.Key) bool { return false }
