package scheduler

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// turnGrain is the resolution of the time of a turn. Tasks whose turns come together, as they do when
// another starts, then go in the order of their submission.
const turnGrain = 5 * time.Second

// hasRanks reports whether the tasks of a stage run on several nodes at once.
func hasRanks(m *protocol.Manifest, stage int) bool {
	return m.Ranks.Nodes > 0 && len(m.Stages[stage].Steps) > 0
}

// gang is the part of an auction that hands out tasks with ranks, one at a time. It keeps a ticket on
// every node that could run a rank, and tells some of them to hold room. When enough nodes are ready, it
// asks them to reserve seats, and awards the task if all do. No node has the task until then.
//
// Invariants:
//   - Either as many nodes hold room as the task has ranks, or none does.
//   - Every reserved seat is either part of an award, or released by an empty one.
type gang struct {
	*auction
	meshTime func(now time.Time) time.Time // corrects a clock that is far off
	gangWait
}

// gangWait is the state of one task's wait. The zero value means that no task waits.
type gangWait struct {
	id         uint64 // the reservation number of all its offers
	task       protocol.Key
	places     tickets
	asked      map[peer.ID]seatQuery
	surveyEnds time.Time // nothing is decided before then, unless all nodes have answered
	surveyed   bool
	turn       time.Time // see protocol.SeatOffer

	attempt   uint64
	reserving *offer // the nodes of the attempt, by rank; nil if there is none
}

// seatQuery is the latest offer to a node.
type seatQuery struct {
	seatTerms
	renew    time.Time
	answered bool // this or an earlier offer
}

// seatTerms is what a node must hear of at once.
type seatTerms struct{ holds, wounds bool }

func (g *gang) ranks() int { return g.plan.Manifest.Ranks.Nodes }

// deciding reports whether a timeout is near.
func (g *gang) deciding() bool { return g.reserving != nil || g.id != 0 && !g.surveyed }

// tick advances the next task with ranks. It also returns the reason that the task cannot run, if the
// nodes are too few.
func (g *gang) tick(now time.Time) (out []Effect, waiting string) {
	if g.ranks() == 0 {
		return nil, ""
	}
	if o := g.reserving; o != nil {
		if len(o.bids) < len(o.asked) && now.Before(o.closes) {
			return nil, ""
		}
		out = g.awardSeats(now)
	}
	keys := g.throttle(now, g.plan.Ready(1, func(k protocol.Key) bool {
		return !hasRanks(g.plan.Manifest, k.Stage) || g.retries.delayed(now, k) || g.taken(k) || g.plan.closed(k)
	}))
	if len(keys) == 0 {
		return append(out, g.giveUp()...), ""
	}
	nodes := g.eligible(keys[0])
	if len(nodes) < g.ranks() {
		return append(out, g.giveUp()...), g.whyTooFew(keys[0].Stage, nodes)
	}
	if g.id == 0 || g.task.Stage != keys[0].Stage {
		out = append(out, g.giveUp()...)
		g.gangWait = gangWait{id: g.rng.Uint64() | 1, asked: map[peer.ID]seatQuery{}, surveyEnds: now.Add(bidWait + longestTrip(nodes))}
	}
	g.task = keys[0]
	out = append(out, g.forgetLost(now, nodes)...)
	allAnswered := !slices.ContainsFunc(nodes, func(n Node) bool { return !g.asked[n.ID].answered })
	if allAnswered || !now.Before(g.surveyEnds) {
		g.surveyed = true
	}
	if g.surveyed {
		if chosen := g.chooseReady(now, nodes); chosen != nil {
			return append(out, g.reserve(now, chosen)...), ""
		}
		g.places.chooseHolders(now, g.ranks())
	}
	return append(out, g.renew(now, nodes)...), ""
}

// eligible returns the nodes that may run a rank of task k. Ranks stay in the job's region.
func (g *gang) eligible(k protocol.Key) []Node {
	nodes := slices.DeleteFunc(g.cluster.capable(k.Stage), func(n Node) bool { return n.Guest || g.space.bars(n.ID) })
	if large := withMemory(nodes, g.plan.retryMemory(k)); len(large) >= g.ranks() {
		return large
	}
	return nodes
}

// forgetLost drops the tickets that have expired, and gives up those on nodes that are not eligible.
func (g *gang) forgetLost(now time.Time, nodes []Node) (out []Effect) {
	for _, id := range slices.Sorted(maps.Keys(g.places.at)) {
		t := g.places.at[id]
		n, eligible := findNode(nodes, id)
		if !eligible {
			out = append(out, g.release(id, g.id))
		}
		if !eligible || t.isLost(now, &n, true) {
			g.places.forget(id)
			delete(g.asked, id)
		}
	}
	return out
}

// renew makes offers to the nodes whose tickets are due, or whose terms have changed.
func (g *gang) renew(now time.Time, nodes []Node) (out []Effect) {
	if g.turn.IsZero() && g.places.leadsSomewhere() {
		g.turn = g.meshTime(now).Truncate(turnGrain)
	}
	for _, n := range nodes {
		holds := slices.Contains(g.places.holders, n.ID)
		terms := seatTerms{holds: holds, wounds: holds && !g.turn.IsZero()}
		if q := g.asked[n.ID]; q.seatTerms != terms || !now.Before(q.renew) {
			out = append(out, g.offerSeat(now, n.ID, terms, 0))
		}
	}
	return out
}

func (g *gang) offerSeat(now time.Time, to peer.ID, terms seatTerms, attempt uint64) Effect {
	g.asked[to] = seatQuery{seatTerms: terms, renew: now.Add(fullWait), answered: g.asked[to].answered}
	stage := g.task.Stage
	return Send{To: to, Message: &protocol.Offer{
		Job: g.plan.Job, Reservation: g.id, Tasks: 1, Stage: stage, Needs: NeedsOf(g.plan.Manifest, stage), Turn: g.turnFor(g.task),
		HoldsElsewhere: !terms.holds,
		Seat:           &protocol.SeatOffer{Task: g.task, Attempt: attempt, Turn: g.turn, Backfill: g.places.lastStart(now)},
	}}
}

// chooseReady returns the nodes of an attempt by rank, or nil if too few are ready. It prefers those on
// which the task has not failed. The machine that submitted the job is often a laptop, and comes last.
func (g *gang) chooseReady(now time.Time, nodes []Node) []Node {
	ready := slices.DeleteFunc(slices.Clone(nodes), func(n Node) bool { return !g.places.at[n.ID].Ready })
	if len(ready) < g.ranks() {
		return nil
	}
	failed := g.plan.failedOn(g.task)
	drawback := func(n Node) int {
		switch {
		case failed[n.ID]:
			return 2
		case n.ID == g.plan.Manifest.Submitter:
			return 1
		}
		return 0
	}
	g.selector.sortByLoad(ready, nil)
	slices.SortStableFunc(ready, func(a, b Node) int { return drawback(a) - drawback(b) })
	awaitsOthers := len(failed) < len(nodes) && now.Sub(g.retries.failedAt[g.task]) < elsewhereWait
	if failed[ready[0].ID] && awaitsOthers {
		return nil
	}
	return ready[:g.ranks()]
}

// reserve asks the nodes of a new attempt to reserve their seats.
func (g *gang) reserve(now time.Time, nodes []Node) (out []Effect) {
	o := &offer{keys: []protocol.Key{g.task}, bids: map[peer.ID]*protocol.Bid{}, closes: now.Add(fullWait + longestTrip(nodes))}
	g.attempt, g.reserving = g.rng.Uint64()|1, o
	for _, n := range nodes {
		o.asked = append(o.asked, n.ID)
		out = append(out, g.offerSeat(now, n.ID, g.asked[n.ID].seatTerms, g.attempt))
	}
	g.history.note(now, protocol.Event{Kind: protocol.EventOffered, Tasks: o.keys, Peers: o.asked})
	return out
}

// awardSeats awards the task if all nodes of the attempt have reserved their seats. Otherwise it releases
// them, and the task goes on waiting.
func (g *gang) awardSeats(now time.Time) []Effect {
	o, complete := g.reserving, g.claims.wants(g.task, "")
	for _, id := range o.asked {
		if b := o.bids[id]; b != nil && b.Tasks > 0 {
			continue
		}
		complete = false
		if t, known := g.places.at[id]; known {
			t.Ready = false
			g.places.at[id] = t
		}
	}
	if !complete {
		return g.releaseSeats()
	}
	first := o.asked[0]
	award := g.assign(now, o, &bidder{id: first, ends: []time.Duration{0}}, o.keys, claim{by: first})
	award.Reservation, award.Others = g.attempt, o.asked[1:]
	g.offers.lastAward = now
	g.reserving = nil
	return append([]Effect{Send{To: first, Message: award}}, g.giveUp()...) // the next task awaits its own turn
}

// releaseSeats gives up the attempt, if there is one.
func (g *gang) releaseSeats() (out []Effect) {
	if g.reserving != nil {
		for _, id := range g.reserving.asked {
			out = append(out, g.release(id, g.attempt))
		}
	}
	g.reserving = nil
	return out
}

func (g *gang) release(node peer.ID, reservation uint64) Effect {
	return Send{To: node, Message: &protocol.Award{Job: g.plan.Job, Reservation: reservation}}
}

// giveUp releases all seats and tickets.
func (g *gang) giveUp() []Effect {
	out := g.releaseSeats()
	for _, id := range slices.Sorted(maps.Keys(g.asked)) {
		out = append(out, g.release(id, g.id))
	}
	g.gangWait = gangWait{}
	return out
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
		g.backoffs.refuse(from, protocol.Cut(b.Refusal, protocol.MaxName), now.Add(fullWait))
	}
	q, before := g.asked[from], g.places.at[from]
	q.answered = true
	if b.Ticket == nil {
		g.places.forget(from)
	} else {
		n, _ := findNode(g.cluster.live, from)
		g.places.set(from, issued{*b.Ticket, g.id, n.Boot, now})
		q.renew = now.Add(renewAfter(true, b.Ticket.Place))
	}
	if b.Wake {
		q.renew = now
	}
	g.asked[from] = q
	return b.Wake || g.deciding() || g.places.at[from].standing() != before.standing()
}

// whyTooFew explains that fewer nodes are eligible than a stage's tasks have ranks.
func (g *gang) whyTooFew(stage int, eligible []Node) string {
	needs := NeedsOf(g.plan.Manifest, stage)
	others := slices.DeleteFunc(slices.Clone(g.cluster.live), func(n Node) bool {
		_, found := findNode(eligible, n.ID)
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
	return text + "; " + Reasons(busy, func(n *Node) string {
		if _, known := g.places.at[n.ID]; !known {
			return cmp.Or(g.backoffs.refused[n.ID], "it did not respond")
		}
		return g.places.reason(n.ID)
	})
}
