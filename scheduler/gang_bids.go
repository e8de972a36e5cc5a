package scheduler

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/member"
	"github.com/meshnode/meshnode/scheduler/internal/timing"
	"github.com/meshnode/meshnode/scheduler/internal/worker"
)

// This file handles what the nodes answer a gang, and explains that to users.

func (g *gang) bid(now time.Time, from peer.ID, b *protocol.Bid, tick func(time.Time) []Effect) []Effect {
	if !g.expects(from, b) {
		return g.auction.bid(now, from, b, tick)
	}
	if g.answered(now, from, b) {
		return tick(now)
	}
	return nil
}

// expects reports whether a bid or a wake-up answers one of the current offers.
func (g *gang) expects(from peer.ID, b *protocol.Bid) bool {
	if g.reserving != nil && b.Reservation == g.attempt {
		return slices.Contains(g.reserving.asked, from)
	}
	_, asked := g.asked[from]
	return asked && b.Reservation == g.id
}

// answered records an expected bid or wake-up. It reports whether that calls for a tick.
func (g *gang) answered(now time.Time, from peer.ID, b *protocol.Bid) bool {
	if b.Reservation != g.id {
		g.reserving.bids[from] = b
	}
	g.space.bid(from, b)
	g.backoffs.forgetRefusal(from)
	if b.Refusal != "" {
		g.backoffs.refuse(from, protocol.Cut(b.Refusal, protocol.MaxName), now.Add(timing.FullWait))
	}
	q, before := g.asked[from], g.places.at[from]
	q.answered = true
	if b.Ticket == nil {
		g.places.forget(from)
	} else {
		n, _ := member.Find(g.cluster.live, from)
		t := issued{Ticket: *b.Ticket, offer: g.id, boot: n.Boot, asOf: now}
		t.Renew = worker.RenewAfter(true, t.Place)
		g.places.set(from, t)
		q.renew = now.Add(t.Renew)
	}
	if b.Wake {
		q.renew = now // the node keeps the room until the next offer
	}
	g.asked[from] = q
	switch o := g.reserving; {
	case o != nil:
		return len(o.bids) == len(o.asked)
	case !g.surveyed:
		return g.allAnswered()
	}
	return b.Wake || !g.places.at[from].standsLike(before)
}

// allAnswered reports whether every node that was asked has answered once.
func (g *gang) allAnswered() bool {
	for _, q := range g.asked {
		if !q.answered {
			return false
		}
	}
	return true
}

func (g *gang) whyIdle(now time.Time) wait {
	return g.auction.explainIdle(now, func(next protocol.Key) wait {
		if g.id == 0 {
			return g.auction.whyUnplaced(next)
		}
		return wait{g.whyQueued(), protocol.CauseOther}
	})
}

// whyTooFew explains that fewer nodes are eligible than a stage's tasks have ranks.
func (g *gang) whyTooFew(stage int, eligible []Node) string {
	needs := NeedsOf(g.plan.Manifest, stage)
	others := slices.DeleteFunc(slices.Clone(g.cluster.live), func(n Node) bool {
		_, found := member.Find(eligible, n.ID)
		return found || n.Guest
	})
	for _, n := range g.cluster.gone {
		if n.CanLater(needs) && !n.Guest {
			others = append(others, Node{ID: n.ID, Offline: true})
		}
	}
	why := "start more nodes"
	if len(others) > 0 {
		why = Reasons(others, func(n *Node) string {
			if n.Offline {
				return "it is offline"
			}
			if other := g.leftOut[n.ID]; other != "" {
				return fmt.Sprintf("it and node %s cannot reach each other (check the network between them)", other)
			}
			return cmp.Or(n.Can(needs), g.space.reason(n.ID), PauseRefusal)
		})
	}
	return fmt.Sprintf("it needs %d nodes at once, but only %d can run it now: %s", g.ranks(), len(eligible), why)
}

// whyQueued explains what the waiting task still needs.
func (g *gang) whyQueued() string {
	nodes := g.eligible(g.task)
	busy := slices.DeleteFunc(slices.Clone(nodes), func(n Node) bool { return g.places.at[n.ID].Ready })
	text := fmt.Sprintf("queued; it has room on %d of the %d nodes that it needs at once", min(len(nodes)-len(busy), g.ranks()), g.ranks())
	if len(busy) == 0 {
		return text
	}
	if len(g.places.unblocked()) < g.ranks() {
		text += ", and reserves none while too few can become free"
	}
	return text + "; " + Reasons(busy, func(n *Node) string {
		switch t, known := g.places.at[n.ID]; {
		case !known:
			return cmp.Or(g.backoffs.refused[n.ID], g.retries.reason(n.ID), "it did not respond")
		case t.Blocked:
			return blockedReason
		}
		return g.places.reason(n.ID)
	})
}
