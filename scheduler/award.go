package scheduler

import (
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/timing"
)

func (a *auction) bid(now time.Time, from peer.ID, b *protocol.Bid, tick func(time.Time) []Effect) []Effect {
	if b.Wake {
		return a.wakeUp(now, from, b, tick)
	}
	open := len(a.offers.open)
	out := a.noteBid(now, from, b)
	if len(a.offers.open) < open && len(a.tickets.at) > 0 { // other nodes may await an offer, or their tickets' return
		out = append(out, tick(now)...)
	}
	return append(out, a.continueSearch(now, tick)...)
}

// noteBid records a reply to an offer, and awards the tasks if it was the last.
func (a *auction) noteBid(now time.Time, from peer.ID, b *protocol.Bid) []Effect {
	o := a.offers.open[b.Reservation]
	if o == nil || !slices.Contains(o.asked, from) {
		return a.noteLateBid(now, from, b)
	}
	o.bids[from] = b
	a.backoffs.forgetRefusal(from)
	a.space.bid(from, b)
	var out []Effect
	switch {
	case b.Refusal != "":
		why := protocol.Cut(b.Refusal, protocol.MaxName)
		a.backoffs.refuse(from, why, now.Add(time.Second))
		a.history.note(now, protocol.Event{Kind: protocol.EventRefused, Tasks: o.keys, Peer: from, Text: why})
		out = append(out, Noted{Job: a.plan.Job, What: "offer refused", Task: o.keys[0], Peer: from, Why: b.Refusal})
	case b.Tasks == 0:
		a.backoffs.start(from, now.Add(min(max(b.Start, idleWait), timing.FullWait))) // or until its next receipt
		a.history.note(now, protocol.Event{Kind: protocol.EventFull, Tasks: o.keys, Peer: from})
	default:
		a.history.note(now, protocol.Event{Kind: protocol.EventBid, Tasks: o.keys, Peer: from, Took: b.Start, Room: b.Tasks})
	}
	if o.backupFor != "" && b.Ticket != nil { // a backup run waits in no queue
		out = append(out, a.returnTicket(from, b.Reservation))
	} else {
		a.noteTicket(now, from, b)
	}
	if len(o.bids) == len(o.asked) {
		out = append(out, a.award(now, b.Reservation)...)
	}
	return out
}

// noteLateBid handles a reply to an offer that has closed.
func (a *auction) noteLateBid(now time.Time, from peer.ID, b *protocol.Bid) []Effect {
	wasOnlySlow := a.backoffs.refused[from] == silentReason && !a.offers.awaited()[from]
	if b.Tasks > 0 {
		if wasOnlySlow { // it has room, and no ticket that it could wake
			a.backoffs.start(from, now.Add(silenceWait))
		}
		return []Effect{Send{To: from, Message: &protocol.Award{Job: a.plan.Job, Reservation: b.Reservation}}}
	}

	if wasOnlySlow && b.Ticket != nil {
		a.backoffs.forgetRefusal(from)
		a.noteTicket(now, from, b)
	}
	return nil
}

// award distributes an offer's tasks among its bidders. It first decides how many each gets, by
// choosing the best bidder for one task at a time. Each bidder then gets a contiguous range,
// because adjacent tasks read the same blocks. Unassigned tasks become ready again.
func (a *auction) award(now time.Time, id uint64) []Effect {
	o := a.offers.close(id)
	bidders, estimate := a.selector.bidders(o), a.selector.expected(o.keys[0])
	for _, h := range bidders {
		if a.awaitsStationary(now, h.node) {
			h.room = 0
		}
	}
	// A task may have been claimed or finished since the offer was made.
	keys := slices.DeleteFunc(slices.Clone(o.keys), func(k protocol.Key) bool { return !a.claims.wants(k, o.backupFor) })
	var order []*bidder // in the order in which they were first chosen
	g := a.router.survey(now, o.keys[0], a.plan.votes.eligible(o.keys[0], a.cluster.capable(o.keys[0].Stage)))
	rooms := a.roomsFor(now, o, bidders)
	for i := range keys {
		for _, h := range bidders {
			if i > 0 && !g.admits(h.id) { // each node was admitted for one task when it was asked
				h.room = 0
			}
		}
		h := a.selector.choose(rooms.cheapest(), estimate, a.took[o.keys[0].Stage].N == 0)
		if h == nil {
			break
		}
		if len(h.ends) == 0 {
			order, h.why = append(order, h), g.explain(h.id)
		}
		g.assign(h.id)
		h.preempts = rooms.preempts(h)
		h.room, h.start = h.room-1, h.start+estimate
		h.ends = append(h.ends, h.start)
	}
	a.noteSearch(now, rooms, len(keys))
	spans := map[*bidder][]protocol.Key{}
	for _, h := range order {
		spans[h], keys = keys[:len(h.ends)], keys[len(h.ends):]
	}
	var out []Effect
	for _, h := range bidders {
		award := a.assigner.assign(now, o, h, spans[h], g.claim(h.id))
		award.Reservation = id
		out = append(out, Send{To: h.id, Message: award})
	}
	return out
}
