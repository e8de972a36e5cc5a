package scheduler

import (
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// drains drains nodes, including coordinators, while at least one other stays. No finished work may
// be lost.
func drains(s *sim) {
	for range 1 + s.rng.IntN(s.size-1) {
		d, running := s.upTo(2*s.span()), s.rng.IntN(3) == 0
		s.healed(d)
		s.after(d, func() {
			n := s.anyNode()
			stay := s.storing(s.live())
			if s.rng.IntN(2) == 0 && len(stay) > 0 {
				n = s.nodes[Stewards(s.job, 1, stay)[0]]
			}
			if n.up && !n.draining && len(stay) > s.fewestNodes() {
				s.note("drain", n.id, running)
				n.drain(running)
			}
		})
	}
}

// storing returns the nodes in a view that are not draining.
func (s *sim) storing(view []peer.ID) []peer.ID {
	return slices.DeleteFunc(slices.Clone(view), func(id peer.ID) bool { return s.nodes[id].draining })
}

// drain stops the node's work, at once or after its running tasks, copies its data to others, and
// stops the node.
func (n *simNode) drain(running bool) {
	n.draining = true
	n.look()
	n.perform(n.worker.Drain(running))
	told, kept := -1, -1
	n.every(100*time.Millisecond, func() {
		switch {
		case n.worker.Held() > 0 || n.courier.Waiting() > 0 || n.moving:
		case n.plan != nil && told != len(n.disk.receipts)+len(n.disk.facts):
			told = len(n.disk.receipts) + len(n.disk.facts)
			n.tellAll()
		case n.plan != nil && kept != len(n.disk.blocks):
			kept = len(n.disk.blocks)
			n.moveOff(func() { kept = -1 })
		default:
			n.up = false
			n.s.seen.left++
		}
	})
}

// tellAll sends the whole ledger to the coordinators.
func (n *simNode) tellAll() {
	receipts, facts := n.plan.Ledger.Everything()
	n.tell(receipts, facts)
}

// moveOff copies all complete local results to other nodes.
func (n *simNode) moveOff(failed func()) {
	vouchers := map[protocol.CID]protocol.SignedReceipt{}
	var roots []protocol.CID
	for _, r := range n.disk.receipts {
		c := opened[protocol.Receipt](n.s, r.Body).Result
		if _, known := vouchers[c]; !known && n.holds(c, true) {
			vouchers[c], roots = r, append(roots, c)
		}
	}
	if len(roots) == 0 || n.s.mutation == leaveWithAll {
		return
	}
	n.moving = true
	p := NewPlacement(string(n.s.job), roots, n.s.m.Copies, n.view, n.s.storing(n.view))
	n.pursue(p, n.carryBlocks(vouchers), func() {
		n.moving = false
		if r := p.Result(); !r.Enough() {
			failed()
		}
	})
}

// checkDrains checks that nothing was lost if nodes left only by draining.
func (s *sim) checkDrains() error {
	if s.careful && s.seen.lost > 0 {
		return fmt.Errorf("%d results were lost, and no node died", s.seen.lost)
	}
	return nil
}
