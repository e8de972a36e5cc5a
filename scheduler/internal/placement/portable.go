package placement

import (
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/scheduler/internal/rendezvous"
)

// Copies on portable nodes count only as far as stationary nodes cannot take them. A stationary node that is
// slow or refuses is passed over like any other, except that a root needs one stationary copy for as long as
// any such node is live and has room (rule R28).

// RankLast makes the placement prefer all other nodes to the portable ones. Call it before the first Tick.
func (p *Placement) RankLast(portables rendezvous.Portables) {
	ids := portables.Last(p.ids(func(*placementNode) bool { return true }))
	for i, id := range ids {
		p.order[i] = p.nodes[id]
		p.order[i].portable = portables[id]
	}
}

// RankLast is like [Placement.RankLast]. It also covers the manifest and the fact.
func (c *Commit) RankLast(portables rendezvous.Portables) {
	c.portables = portables
	c.ranked = portables.Last(c.ranked)
	c.place.RankLast(portables)
}

// RankLast is like [Placement.RankLast].
func (s *Settlement) RankLast(portables rendezvous.Portables) {
	s.portables = portables
	s.place.RankLast(portables)
}

// hasStationaryRoom reports whether the node is a live stationary one that has not said that it is full.
func (n *placementNode) hasStationaryRoom() bool {
	return !n.portable && n.counts && !n.offline && !n.full
}

// stationaryCopies counts the stationary nodes that hold root i.
func (p *Placement) stationaryCopies(i int, holds func(*placementNode, int) bool) (copies int) {
	for _, n := range p.order {
		if !n.portable && n.usable() && holds(n, i) {
			copies++
		}
	}
	return copies
}

// lacksStationaryCopy reports whether only portable nodes hold root i, although a stationary one could.
func (p *Placement) lacksStationaryCopy(i int, holds func(*placementNode, int) bool) bool {
	return p.stationaryCopies(i, holds) == 0 && slices.ContainsFunc(p.order, (*placementNode).hasStationaryRoom)
}

// isOnlyOnPortables is like lacksStationaryCopy, but false for a root without any copy.
func (p *Placement) isOnlyOnPortables(i int, holds func(*placementNode, int) bool) bool {
	hasCopy := func(n *placementNode) bool { return n.usable() && holds(n, i) }
	return p.lacksStationaryCopy(i, holds) && slices.ContainsFunc(p.order, hasCopy)
}

// awaitsStationary reports whether root i must still get a copy on a stationary node, whatever the portable
// ones hold.
func (p *Placement) awaitsStationary(now time.Time, i, copies int, holds func(*placementNode, int) bool) bool {
	if p.stationaryCopies(i, holds) >= copies {
		return false
	}
	couldTakeIt := func(n *placementNode) bool {
		return n.hasStationaryRoom() && !n.refused && !p.silent(now, n.id) && !holds(n, i)
	}
	return slices.ContainsFunc(p.order, couldTakeIt) || p.lacksStationaryCopy(i, holds)
}

// skipped returns the full stationary nodes, if some root is only on portable ones.
func (p *Placement) skipped(holders [][]peer.ID) []peer.ID {
	onlyPortable := func(ids []peer.ID) bool {
		return len(ids) > 0 && !slices.ContainsFunc(ids, func(id peer.ID) bool { return !p.nodes[id].portable })
	}
	if !slices.ContainsFunc(holders, onlyPortable) {
		return nil
	}
	return p.ids(func(n *placementNode) bool { return !n.portable && n.counts && n.full })
}

// newHedge returns the hedge that brings the manifest or the fact to enough other nodes.
func (c *Commit) newHedge(targets []peer.ID) *Hedge {
	h := NewHedge(c.copies-1, targets, len(c.ranked))
	if c.portables[c.self] {
		h.RequireStationary(c.portables)
	}
	return h
}

// lacksStationaryCopy reports whether the step that has ended reached only portable nodes, although a
// stationary one is live and has room.
func (c *Commit) lacksStationaryCopy() bool {
	couldTakeIt := func(id peer.ID) bool { return !c.full[id] && !c.gone[id] }
	return c.hedge.lacksStationary() && slices.ContainsFunc(c.portables.Stationary(c.ranked), couldTakeIt)
}

// RequireStationary makes the hedge go on until a target that is not portable has succeeded, or all of them
// have failed. One that is silent for silenceTimeout has failed. Call it before the first Tick.
func (h *Hedge) RequireStationary(portables rendezvous.Portables) { h.portables = portables }

// PreferStationary is like RequireStationary, but does not wait for a target that is late.
func (h *Hedge) PreferStationary(portables rendezvous.Portables) {
	h.portables = portables
	h.bestEffort = true
}

// expire notes the requests that are late, and gives up on the stationary targets that are silent.
func (h *Hedge) expire(now time.Time) {
	if len(h.portables) == 0 {
		return
	}
	for i, a := range h.open {
		h.open[i].late = !a.until.After(now)
	}
	h.giveUpOnSilent(now, func(id peer.ID) bool { return !h.portables[id] })
}

// lacksStationary reports whether a stationary target must succeed, and none has.
func (h *Hedge) lacksStationary() bool {
	return len(h.portables) > 0 && len(h.portables.Stationary(h.succeeded)) == 0
}

// nextStationary returns the index of the target to ask for the sake of RequireStationary, or -1.
func (h *Hedge) nextStationary(now time.Time) int {
	isAwaited := func(a hedged) bool { return !h.portables[a.id] && a.until.After(now) }
	if !h.lacksStationary() || slices.ContainsFunc(h.open, isAwaited) {
		return -1
	}
	return slices.IndexFunc(h.targets, func(id peer.ID) bool { return !h.portables[id] })
}

// awaitsStationary reports whether a stationary target must succeed, and still may.
func (h *Hedge) awaitsStationary() bool {
	if !h.lacksStationary() {
		return false
	}
	isAwaited := func(a hedged) bool {
		passedOver := h.bestEffort && a.late
		return !h.portables[a.id] && !passedOver
	}
	return slices.ContainsFunc(h.open, isAwaited) || len(h.portables.Stationary(h.targets)) > 0
}
