package placement

import (
	"slices"

	"github.com/meshnode/meshnode/protocol"
)

// TakeTurns rotates the rank order for some parts, so that the first nodes do not receive all of them. Call it
// before the first Tick.
func (s *Settlement) TakeTurns(turns map[protocol.CID]int) { s.place.turns = turns }

// slot is the copy of one root on one node.
type slot struct {
	node *placementNode
	root int
}

// canCopy reports whether the node can be asked for copies now.
func (n *placementNode) canCopy() bool {
	takesCopies := n.usable() && !n.refused && !n.full
	inventoryKnown := n.seen > 0
	return takesCopies && inventoryKnown && !n.busy()
}

// inTurn returns a test of whether a node is among the next in the order of root i. Portable nodes always are,
// because they only get what the stationary ones leave. A node that is passed over stays available, so a later
// call chooses it if the chosen ones fail.
func (p *Placement) inTurn(coming tally, copies int) func(n *placementNode, i int) bool {
	if len(p.turns) == 0 {
		return func(*placementNode, int) bool { return true }
	}

	ring := slices.DeleteFunc(slices.Clone(p.order), func(n *placementNode) bool { return !n.counts || n.portable })
	chosen := map[slot]bool{}
	for i, c := range p.roots {
		missing := copies - coming.stationary[i]
		for step := 0; step < len(ring) && missing > 0; step++ {
			if n := ring[(p.turns[c]+step)%len(ring)]; n.canCopy() && !p.reported(n, i) {
				chosen[slot{n, i}] = true
				missing--
			}
		}
	}
	return func(n *placementNode, i int) bool { return n.portable || chosen[slot{n, i}] }
}
