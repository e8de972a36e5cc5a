package scheduler

import (
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/member"
	"github.com/meshnode/meshnode/scheduler/internal/timing"
)

func (a *auction) bid(now time.Time, from peer.ID, b *protocol.Bid, tick func(time.Time) []Effect) []Effect {
	if b.Wake {
		return a.wakeUp(now, from, b, tick)
	}
	open, wasAlone := len(a.offers.open), a.first.isPending()
	out := a.noteBid(now, from, b)
	wasDeclined := wasAlone && a.claims.empty()
	othersWait := wasDeclined || len(a.tickets.at) > 0 // for an offer, or for their tickets' return
	if len(a.offers.open) < open && othersWait {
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
	if a.first.answered(now, b) {
		a.offers.close(b.Reservation)
		return append(out, a.returnTicket(from, b.Reservation))
	}
	if a.first.isPending() {
		a.backoffs.start(from, a.first.until) // or until it wakes this node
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
	eligible := a.plan.votes.eligible(o.keys[0], a.cluster.sharedCapable(o.keys[0].Stage))
	g := a.router.surveyFor(now, o.keys[0], selectSorted(eligible, o.asked), eligible)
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
	if len(keys) > 0 && len(order) == 0 {
		a.passOver(now, bidders)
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

// passOver backs off all bidders after an offer has placed nothing, because an immediate repeat would end the same way.
func (a *auction) passOver(now time.Time, bidders []*bidder) {
	for _, h := range bidders {
		a.backoffs.start(h.id, now.Add(idleWait))
	}
}

// bidders returns the nodes that bid for at least one task of an offer.
func (sel *selector) bidders(o *offer) []*bidder {
	var out []*bidder
	for _, who := range o.asked {
		b := o.bids[who]
		if b == nil || b.Tasks == 0 {
			continue
		}
		missing := float64(b.Missing)
		if in := sel.router.split(o.keys[0]); sel.plan.Manifest.Stages[o.keys[0].Stage].IsSource() && len(in.Holders) > 0 && !slices.Contains(in.Holders, who) {
			missing += float64(in.Bytes)
		}
		link, _ := member.Find(sel.cluster.live, who)
		h := &bidder{id: who, node: link, bid: b, start: b.Start + travelTime(missing, rateOf(&link)), room: b.Tasks}
		if sel.plan.Manifest.Policy.Strategy == protocol.ByLocality {
			h.score = missing * float64(time.Hour) // bytes first, then time
		}
		out = append(out, h)
	}
	return out
}

// choose picks the bidder for the next task according to the job's strategy, or nil if none has
// room. While the estimate is a guess, the load strategy fills free slots first: a stage with one
// task per slot takes twice as long if any slot gets two.
func (sel *selector) choose(bidders []*bidder, estimate time.Duration, guess bool) *bidder {
	free := func(h *bidder) bool { return h.room > 0 && h.bid.Start == 0 && h.bid.Free.Cores > len(h.ends) }
	freeOnly := guess && sel.plan.Manifest.Policy.WithDefaults().Strategy == protocol.ByLoad && slices.ContainsFunc(bidders, free)
	spared := sel.spared(bidders, free)
	var best *bidder
	var least float64
	for _, h := range bidders {
		wouldQueue := freeOnly && !free(h)
		if h.room == 0 || wouldQueue || spared[h.id] {
			continue
		}
		var score float64
		switch sel.plan.Manifest.Policy.Strategy {
		case protocol.AtRandom:
			score = sel.rng.Float64()
		case protocol.ByResource:
			score = -float64(h.bid.Free.Cores-len(h.ends)) - float64(h.bid.Free.Memory)/(1<<50)
		default:
			finish := float64(h.start+estimate) * sel.pace.of(h.id)
			score = h.score + finish*(1+0.15*sel.rng.Float64())
		}
		if best == nil || score < least {
			best, least = h, score
		}
	}
	return best
}

// spared returns the bidders that may be closed at any time, and need not run the next task because others are
// free. Those are portable nodes for a script. For other detached commands it is the submitter, which is often a
// laptop. Some free bidder is always left.
func (sel *selector) spared(bidders []*bidder, free func(*bidder) bool) map[peer.ID]bool {
	m := sel.plan.Manifest
	if detachedCommands := !m.Early && (m.RunsCommands() || m.Items > 0); !detachedCommands && !sel.plan.traits.Scripts {
		return nil
	}
	var withRoom []Node
	for _, h := range bidders {
		if free(h) {
			withRoom = append(withRoom, h.node)
		}
	}

	spared := map[peer.ID]bool{}
	for _, h := range bidders {
		spared[h.id] = sel.plan.prefersStationary(h.node, withRoom)
	}
	if slices.ContainsFunc(withRoom, func(n Node) bool { return n.ID != m.Submitter && !spared[n.ID] }) {
		spared[m.Submitter] = true
	}
	return spared
}
