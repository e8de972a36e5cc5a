package scheduler

import (
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/timing"
)

// asker is a machine that sends requests until it has ended.
type asker interface {
	Tick(now time.Time) []Effect
	SetNodes(now time.Time, alive []peer.ID) []Effect
	Alive(now time.Time, id peer.ID)
	Answered(now time.Time, r Reply) []Effect
	Ended() bool
}

// requestHandler performs a request at node x and replies when it is done.
type requestHandler func(x *simNode, a Ask, answer func(Reply))

// pursue runs a machine to completion, unless the node stops first.
func (n *simNode) pursue(m asker, carry requestHandler, then func()) {
	ended := false
	var perform func([]Effect)
	perform = func(effects []Effect) {
		for _, e := range effects {
			answered := false
			n.heartbeats(m, e.(Ask).To, func() bool { return ended || answered })
			n.put(e.(Ask), carry, func(r Reply) {
				if answered = true; !ended {
					perform(m.Answered(n.now(), r))
				}
			})
		}
		if !ended && m.Ended() {
			ended = true
			then()
		}
	}
	var tick func()
	tick = func() {
		if !ended {
			perform(m.SetNodes(n.now(), n.viewFor(m)))
			perform(m.Tick(n.now()))
			n.later(25*time.Millisecond, tick)
		}
	}
	n.later(25*time.Millisecond, tick)
	perform(m.Tick(n.now()))
}

// put delivers a request to a node and returns its reply. A stopped node refuses the connection, a
// request across a partition times out, and a hung node replies when it resumes.
func (n *simNode) put(a Ask, carry requestHandler, reply func(Reply)) {
	s, x := n.s, n.s.nodes[a.To]
	to, back := s.latency(n.id, a.To), s.latency(a.To, n.id)
	switch {
	case !s.net.carries(n.id, a.To) || !s.net.carries(a.To, n.id):
		n.later(timing.ReplyTimeout, func() { reply(Reply{Ask: a, Gone: "no answer"}) })
		return
	case !x.up:
		n.later(to+back, func() { reply(Reply{Ask: a, Gone: "connection refused"}) })
		return
	}
	answered := false
	n.later(10*time.Second, func() { // the connection breaks
		if !answered && !s.outlasts(a.To) {
			reply(Reply{Ask: a, Gone: "timeout"})
		}
	})
	x.later(to, func() {
		carry(x, a, func(r Reply) {
			r.Ask, r.Boot, r.Draining, r.Full = a, x.starts, x.draining, (r.Full || x.isFull()) && s.mutation != hideFull
			if s.net.carries(x.id, n.id) {
				n.later(back, func() {
					answered = true
					reply(r)
				})
			}
		})
	})
}

// carryBlocks handles inventory and copy requests. With vouchers, the blocks are results, which are
// counted and copied together with their receipts.
func (n *simNode) carryBlocks(vouchers map[protocol.CID]protocol.SignedReceipt) requestHandler {
	return func(x *simNode, a Ask, answer func(Reply)) {
		if a.Question == AskHeld {
			var held []bool
			for _, c := range a.Roots {
				held = append(held, x.holds(c, vouchers != nil))
			}
			for _, c := range a.Blocks {
				held = append(held, x.holds(c, vouchers != nil))
			}
			n.s.outcomes.acknowledges(x)
			answer(Reply{Held: held})
			return
		}
		if x.draining {
			answer(Reply{Refused: DrainRefusal})
			return
		}
		if x.disk.full {
			answer(Reply{Refused: "its disk is full"})
			return
		}
		x.later(x.download(a)+time.Millisecond+n.s.upTo(2*n.s.delay+10*time.Millisecond), func() {
			class := protocol.SpaceStandby
			if a.First {
				class = protocol.SpaceLast
			} else if vouchers != nil {
				class = protocol.SpaceCopy
			}
			for i, c := range slices.Concat(a.Blocks, a.Roots) {
				if !x.admits(class, c) {
					answer(Reply{Refused: "no room for a copy", Full: true, Took: i})
					return
				}
				if !x.bring(c, a.Sources, vouchers) {
					answer(Reply{Refused: "nobody gives the block"})
					return
				}
			}
			n.s.outcomes.acknowledges(x)
			answer(Reply{})
		})
	}
}

// holds reports whether the node has a block and, if it is a result, its receipt.
func (n *simNode) holds(c protocol.CID, result bool) bool {
	return n.disk.blocks[c] && (!result || n.s.mutation == bareCopies || n.disk.vouches(n.s, c))
}

// vouches reports whether the disk has a receipt for a block.
func (d *disk) vouches(s *sim, c protocol.CID) bool {
	for _, r := range d.receipts[d.indexed:] {
		d.results[opened[protocol.Receipt](s, r.Body).Result] = true
	}
	d.indexed = len(d.receipts)
	return d.results[c]
}

// bring copies a block from a source that has it.
func (n *simNode) bring(c protocol.CID, sources []peer.ID, vouchers map[protocol.CID]protocol.SignedReceipt) bool {
	if !n.disk.blocks[c] && !slices.ContainsFunc(sources, func(id peer.ID) bool { return n.s.talks(n.id, id) && n.s.nodes[id].disk.blocks[c] }) {
		return false
	}
	if r, result := vouchers[c]; result {
		return n.hold(c, r)
	}
	n.disk.blocks[c] = true
	return true
}
