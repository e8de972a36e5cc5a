package scheduler

import (
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// Bid handles a reply to an offer. After the last reply, it awards the tasks.
func (s *Steward) Bid(now time.Time, from peer.ID, b *protocol.Bid) []Effect {
	if s.gang.expects(from, b) {
		if s.gang.answered(now, from, b) {
			return s.Tick(now)
		}
		return nil
	}
	if b.Wake {
		return s.wakeUp(now, from, b)
	}
	return s.auction.bid(now, from, b)
}

// bid records a reply to an offer, and awards the tasks if it was the last.
func (a *auction) bid(now time.Time, from peer.ID, b *protocol.Bid) []Effect {
	o := a.offers.open[b.Reservation]
	if o == nil || !slices.Contains(o.asked, from) {
		if b.Tasks > 0 { // the offer has closed, so release the bidder's reservation
			return []Effect{Send{To: from, Message: &protocol.Award{Job: a.plan.Job, Reservation: b.Reservation}}}
		}
		return nil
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
		a.backoffs.start(from, now.Add(min(max(b.Start, idleWait), fullWait))) // or until its next receipt
		a.history.note(now, protocol.Event{Kind: protocol.EventFull, Tasks: o.keys, Peer: from})
	default:
		a.history.note(now, protocol.Event{Kind: protocol.EventBid, Tasks: o.keys, Peer: from, Took: b.Start, Room: b.Tasks})
	}
	a.noteTicket(now, from, b)
	if len(o.bids) == len(o.asked) {
		out = append(out, a.award(now, b.Reservation)...)
	}
	return out
}

// award distributes an offer's tasks among its bidders. It first decides how many each gets, by
// choosing the best bidder for one task at a time. Each bidder then gets a contiguous range,
// because adjacent tasks read the same blocks. Unassigned tasks become ready again.
func (a *auction) award(now time.Time, id uint64) []Effect {
	o := a.offers.close(now, id)
	bidders, estimate := a.selector.bidders(o), a.selector.expected(o.keys[0])
	// A task may have been claimed or finished since the offer was made.
	keys := slices.DeleteFunc(slices.Clone(o.keys), func(k protocol.Key) bool { return !a.claims.wants(k, o.backupFor) })
	var order []*bidder // in the order in which they were first chosen
	g := a.router.survey(now, o.keys[0], a.plan.votes.eligible(o.keys[0], a.cluster.capable(o.keys[0].Stage)))
	for i := range keys {
		for _, h := range bidders {
			if i > 0 && !g.admits(h.id) { // each node was admitted for one task when it was asked
				h.room = 0
			}
		}
		h := a.selector.choose(bidders, estimate, a.took[o.keys[0].Stage].n == 0)
		if h == nil {
			break
		}
		if len(h.ends) == 0 {
			order, h.why = append(order, h), g.explain(h.id)
		}
		g.assign(h.id)
		h.room, h.start = h.room-1, h.start+estimate
		h.ends = append(h.ends, h.start)
	}
	spans := map[*bidder][]protocol.Key{}
	for _, h := range order {
		spans[h], keys = keys[:len(h.ends)], keys[len(h.ends):]
	}
	var out []Effect
	for _, h := range bidders {
		award := a.assign(now, o, h, spans[h], g.claim(h.id))
		award.Reservation = id
		out = append(out, Send{To: h.id, Message: award})
	}
	return out
}

// assign records a bidder's claims, which are based on c, and returns the award to send to it.
func (a *auction) assign(now time.Time, o *offer, h *bidder, keys []protocol.Key, c claim) *protocol.Award {
	stage := o.keys[0].Stage
	award := &protocol.Award{Job: a.plan.Job, Turn: a.turnFor(o.keys[0])}
	if len(keys) == 0 {
		return award
	}
	award.Turn.Voters = voterFilter(a.plan.votes.voters[keys[0]]...)
	if !c.moved {
		award.Turn.Transfer = c.transfer
	}
	if a.plan.Manifest.Stages[stage].IsSource() { // all tasks read the same table of splits
		award.Common = a.inputs(keys[0])
	}
	award.Tasks = make([]protocol.Awarded, len(keys))
	for i, k := range keys {
		award.Tasks[i].Task = k
		if award.Common == nil {
			award.Tasks[i].Inputs = a.inputs(k)
		}
		c.predicted = h.ends[i]
		a.claims.awarded(now, k, c, o.backupFor != "")
	}
	a.history.note(now, protocol.Event{Kind: protocol.EventAwarded, Tasks: keys, Peer: h.id})
	h.why.Tasks = keys
	if h.why.Kind != "" && o.backupFor == "" {
		a.history.note(now, h.why)
	}
	return award
}

// turnFor returns the queueing parameters for an offer that begins with task k. A task that has failed
// has an offer of its own.
func (a *auction) turnFor(k protocol.Key) protocol.Turn {
	t := TurnOf(a.plan.Manifest, k.Stage, a.took[k.Stage].mean())
	t.Memory = max(t.Memory, a.plan.retryMemory(k))
	t.Failed, t.MayMove = a.attempts(k)
	return t
}

// TurnOf returns the parameters that determine the position of a stage's tasks in a worker's queue.
// The estimate is the expected run time of one task.
func TurnOf(m *protocol.Manifest, stage int, estimate time.Duration) protocol.Turn {
	needs := NeedsOf(m, stage)
	t := protocol.Turn{
		Submitter: m.Submitter, Queue: m.Policy.Queue, Priority: m.Policy.Priority,
		Estimate: min(estimate, protocol.MaxEstimate), Cores: needs.Cores, Memory: needs.Memory,
	}
	if needs.Script {
		t.Script, t.Submitted, t.Limit = true, m.Created, m.Policy.TimeLimit
	}
	return t
}

// inputs returns the inputs of task k and their holders.
func (a *auction) inputs(k protocol.Key) []protocol.Input {
	inputs := a.plan.Inputs(k, a.role.coordinators)
	if a.plan.Manifest.Stages[k.Stage].IsSource() {
		inputs[0].Holders = first(maxHolders, a.router.split(k).Holders)
	}
	return inputs
}
