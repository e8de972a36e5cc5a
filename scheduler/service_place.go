package scheduler

import (
	"cmp"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/lists"
	"github.com/meshnode/meshnode/scheduler/internal/member"
	"github.com/meshnode/meshnode/scheduler/internal/worker"
)

const (
	// noRoomAfter is how long a vacancy must have lasted before the mesh counts as full. A node that has just
	// become available refuses scripts for worker.GatherFor.
	noRoomAfter = worker.GatherFor + time.Second
	// spreadEvery is how often a service that has two replicas on one node looks for an emptier node.
	spreadEvery = 10 * time.Second
)

// spreader is the placer of a service. It offers a replica to the nodes that are not known to be full, among them to
// those where replicas do not keep failing, then to stationary ones, and then to those with the fewest replicas.
//
// Invariant: at most one offer is open, with one task, so each choice knows the outcome of the last.
type spreader struct {
	auction *auction

	counts      map[peer.ID]int // the replicas that stay on each node
	maySpread   bool
	vacancies   int
	vacantSince time.Time // zero without vacancies
	spread      time.Time // the last attempt to spread the replicas

	only      peer.ID   // if set, no other node gets a replica
	portTaken []peer.ID // these count as full
}

// restrict limits the nodes on which place fills vacancies.
func (p *spreader) restrict(only peer.ID, portTaken []peer.ID) {
	p.only = only
	p.portTaken = portTaken
}

// want sets what the next call of place is to achieve.
func (p *spreader) want(now time.Time, c *census, vacancies int, maySpread bool) {
	p.counts = c.perNode()
	p.maySpread = maySpread
	p.vacancies = max(0, vacancies)
	p.vacantSince = cmp.Or(p.vacantSince, now)
	if p.vacancies == 0 {
		p.vacantSince = time.Time{}
	}
}

// place offers a replica if there is a vacancy. Otherwise it may offer an extra one to an emptier node, which
// makes a replica of the fullest node surplus. It leaves all reasons to the supervisor.
func (p *spreader) place(now time.Time) ([]Effect, wait) {
	a := p.auction
	switch {
	case len(a.offers.open) > 0:
		return nil, wait{}
	case p.vacancies > 0:
		a.tickets.setWaiting(p.vacancies, len(a.cluster.live))
		return p.offer(now, p.bestNodes(now)), wait{}
	}

	out := a.returnTickets()
	if p.maySpread && now.Sub(p.spread) >= spreadEvery {
		p.spread = now
		out = append(out, p.offer(now, p.emptierNodes(now))...)
		for _, o := range a.offers.open {
			o.extra = true
		}
	}
	return out, wait{}
}

func (p *spreader) bid(now time.Time, from peer.ID, b *protocol.Bid, tick func(time.Time) []Effect) []Effect {
	return p.auction.bid(now, from, b, tick)
}

func (*spreader) returned(time.Time, peer.ID, *protocol.Return) {}

func (p *spreader) giveUp() []Effect { return p.auction.giveUp() }

func (p *spreader) backlog() backlog {
	b := p.auction.backlog()
	b.mayLeave = p.vacancies
	return b
}

func (p *spreader) bestPlace() int { return p.auction.bestPlace() }

// whyIdle has no reason, because the free tasks of a service are only spares.
func (*spreader) whyIdle(time.Time) wait { return wait{} }

// offer offers a free task to the least loaded of the nodes that can be asked now. They are sorted by ID.
func (p *spreader) offer(now time.Time, nodes []Node) []Effect {
	a := p.auction
	ask := a.selector.askable(now, 0, nodes)
	if len(ask) == 0 {
		return nil
	}
	keys := a.assigner.free(1, a.plan.closed)
	if len(keys) == 0 || keys[0].Stage != 0 { // the spare tasks are still draining
		return nil
	}
	a.selector.sortByLoad(ask)
	return a.open(now, keys, lists.First(protocol.OfferFanout, ask), "")
}

// bestNodes returns the equally good nodes for the next replica. It waits briefly for one that has room, but is
// still gathering tickets.
func (p *spreader) bestNodes(now time.Time) []Node {
	a := p.auction
	nodes := slices.DeleteFunc(a.cluster.capable(0), func(n Node) bool {
		if p.only != "" && n.ID != p.only || slices.Contains(p.portTaken, n.ID) {
			return true
		}
		_, hasTicket := a.tickets.at[n.ID]
		worthWaiting := hasTicket && !p.isFull(n.ID) && now.Sub(p.vacantSince) < noRoomAfter
		return a.backoffs.active(now, n.ID) && !worthWaiting
	})
	if len(nodes) == 0 {
		return nil
	}
	withRoom := p.withRoom(now, nodes)
	order := func(x, y Node) int {
		return cmp.Or(
			lists.TrueFirst(!p.isFull(x.ID), !p.isFull(y.ID)),
			lists.TrueFirst(!a.isSuspect(now, x.ID), !a.isSuspect(now, y.ID)),
			lists.TrueFirst(!a.plan.prefersStationary(x, withRoom), !a.plan.prefersStationary(y, withRoom)),
			cmp.Compare(p.counts[x.ID], p.counts[y.ID]),
		)
	}
	best := slices.MinFunc(nodes, order)
	return slices.DeleteFunc(nodes, func(n Node) bool { return order(n, best) > 0 })
}

// emptierNodes returns the nodes that have at least two replicas fewer than the fullest.
func (p *spreader) emptierNodes(now time.Time) []Node {
	most := 0
	for _, n := range p.counts {
		most = max(most, n)
	}
	nodes := p.auction.cluster.capable(0)
	withRoom := p.withRoom(now, nodes)
	return slices.DeleteFunc(nodes, func(n Node) bool {
		return p.counts[n.ID]+2 > most || p.auction.isSuspect(now, n.ID) || p.auction.plan.prefersStationary(n, withRoom)
	})
}

// withRoom returns the nodes of a list to which a portable node may leave a replica.
func (p *spreader) withRoom(now time.Time, nodes []Node) []Node {
	return slices.DeleteFunc(p.auction.withPossibleRoom(now, nodes), func(n Node) bool { return slices.Contains(p.portTaken, n.ID) })
}

// isFull reports whether a node has answered the last offer by saying that it has no room, or lacks the port.
func (p *spreader) isFull(node peer.ID) bool {
	return p.auction.tickets.showsNoRoom(node) || slices.Contains(p.portTaken, node)
}

// fullNodes reports whether a vacancy has found no room anywhere. If so, it returns the nodes on which room
// would help.
func (p *spreader) fullNodes(now time.Time) (full []peer.ID, starved bool) {
	if p.vacancies == 0 || now.Sub(p.vacantSince) < noRoomAfter {
		return nil, false
	}
	for _, n := range p.auction.cluster.capable(0) {
		if p.isFull(n.ID) {
			full = append(full, n.ID)
		} else if p.auction.backoffs.refused[n.ID] == "" {
			return nil, false
		}
	}
	return full, true
}

// whyNoRoom explains why a vacancy has found no room.
func (p *spreader) whyNoRoom() wait {
	a := p.auction
	capable := a.cluster.capable(0)
	if len(capable) == 0 {
		return wait{a.cluster.whyNoNode(0), protocol.CauseNoNode}
	}
	reason := func(n *Node) string {
		if slices.Contains(p.portTaken, n.ID) {
			return portTakenReason
		}
		return cmp.Or(a.whyDeclined(n.ID), member.FullReason)
	}
	return wait{Reasons(capable, reason), protocol.CauseOther}
}
