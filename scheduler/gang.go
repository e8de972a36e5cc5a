package scheduler

import (
	"cmp"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/member"
	"github.com/meshnode/meshnode/scheduler/internal/timing"
)

// turnGrain is the resolution of the time of a turn. Tasks whose turns come together, as they do when
// another starts, then go in the order of their submission.
const turnGrain = 5 * time.Second

// gang is the placer of a job with ranks. It hands out one such task at a time. It keeps a ticket on
// every node that could run a rank, and tells some of them to hold room. When enough nodes are ready, it
// asks them to reserve seats, and awards the task if all do. No node has the task until then.
//
// Invariants:
//   - Either as many nodes hold room as the task has ranks, or none does.
//   - Every reserved seat is either part of an award, or released by an empty one.
type gang struct {
	plan     *Plan
	rng      *rand.Rand
	clock    *jobClock
	history  *history
	cluster  *cluster
	backoffs *nodeBackoffs
	claims   *claimTracker
	offers   *offerBook
	retries  *retries
	space    *spaceWait
	selector *selector
	assigner *assigner
	auction  *auction // for the tasks that join the results, which have no ranks

	broken  []brokenLink        // the latest first
	leftOut map[peer.ID]peer.ID // the result of leaveOut at the last tick
	gangWait
}

func newGang(s *Steward) *gang {
	return &gang{
		plan: s.plan, rng: s.auction.rng, clock: s.clock, history: s.history, cluster: s.cluster, backoffs: s.backoffs,
		claims: s.claims, offers: s.offers, retries: s.retries, space: s.space, selector: s.selector,
		assigner: s.assigner, auction: s.auction,
	}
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
	reserving *offer // while the nodes of an attempt are being asked, which it lists by rank
}

// seatQuery is the latest offer to a node.
type seatQuery struct {
	seatTerms
	renew    time.Time
	answered bool // this or an earlier offer
}

// seatTerms is what a node must hear of at once.
type seatTerms struct{ holds, wounds, stalled bool }

func (g *gang) ranks() int { return g.plan.Manifest.Ranks.Nodes }

func (g *gang) place(now time.Time) ([]Effect, wait) {
	out, why := g.auction.placeWithin(now, withoutRanks{manifest: g.plan.Manifest})
	seats, tooFew := g.tick(now)
	if tooFew != "" {
		why = wait{tooFew, protocol.CauseNoNode}
	}
	return append(out, seats...), why
}

// withoutRanks keeps an auction from the tasks that have ranks.
type withoutRanks struct {
	unrestricted
	manifest *protocol.Manifest
}

func (r withoutRanks) skips(k protocol.Key) bool { return member.HasRanks(r.manifest, k.Stage) }

func (g *gang) giveUp() []Effect { return append(g.auction.giveUp(), g.leaveQueues()...) }

func (g *gang) bestPlace() int { return cmp.Or(g.places.place(), g.auction.bestPlace()) }

// backlog lets no task leave, because ranks stay in the job's region.
func (g *gang) backlog() backlog {
	joins := g.auction.backlog()
	surveying := g.id != 0 && !g.surveyed
	return backlog{
		hasTickets: len(g.places.at) > 0 || joins.hasTickets,
		awaitsBids: g.reserving != nil || surveying || joins.awaitsBids,
	}
}

// tick advances the next task with ranks. It also returns the reason that the task cannot run, if the
// nodes are too few.
func (g *gang) tick(now time.Time) (out []Effect, waiting string) {
	if o := g.reserving; o != nil {
		if len(o.bids) < len(o.asked) && now.Before(o.closes) {
			return nil, ""
		}
		out = g.awardSeats(now)
	}
	keys := g.assigner.throttle(now, g.plan.Ready(1, func(k protocol.Key) bool {
		if !member.HasRanks(g.plan.Manifest, k.Stage) {
			return true
		}
		return g.retries.delayed(now, k) || g.assigner.taken(k) || g.plan.closed(k)
	}))
	if len(keys) == 0 {
		return append(out, g.leaveQueues()...), ""
	}
	g.leftOut = g.leaveOut(now, g.cluster.capable(keys[0].Stage))
	nodes := g.eligible(keys[0])
	if len(nodes) < g.ranks() {
		return append(out, g.leaveQueues()...), g.whyTooFew(keys[0].Stage, nodes)
	}
	if admitted := g.retries.admitted(now, keys[0], nodes); len(admitted) >= g.ranks() {
		nodes = admitted
	}
	if g.id == 0 || g.task.Stage != keys[0].Stage {
		out = append(out, g.leaveQueues()...)
		g.gangWait = gangWait{id: g.rng.Uint64() | 1, asked: map[peer.ID]seatQuery{}}
	}
	if g.surveyEnds.IsZero() {
		g.surveyEnds = now.Add(timing.BidWait + longestTrip(nodes))
	}
	g.task = keys[0]
	out = append(out, g.forgetLost(now, nodes)...)
	allAnswered := len(g.asked) == len(nodes) && g.allAnswered()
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
	nodes := slices.DeleteFunc(g.cluster.capable(k.Stage), func(n Node) bool {
		return n.Guest || g.space.bars(n.ID) || g.leftOut[n.ID] != ""
	})
	if large := member.WithMemory(nodes, g.retries.rule(k).Memory); len(large) >= g.ranks() {
		return large
	}
	return nodes
}

// forgetLost drops the tickets that have expired, and gives up those on nodes that are not eligible.
func (g *gang) forgetLost(now time.Time, nodes []Node) (out []Effect) {
	eligible := make(map[peer.ID]*Node, len(nodes))
	for i := range nodes {
		eligible[nodes[i].ID] = &nodes[i]
	}
	for _, id := range slices.Sorted(maps.Keys(g.asked)) {
		t, hasTicket := g.places.at[id]
		n := eligible[id]
		if n == nil {
			out = append(out, g.release(id, g.id))
		}
		if n == nil || hasTicket && t.isLost(now, n) {
			g.places.forget(id)
			delete(g.asked, id)
		}
	}
	return out
}

// renew makes offers to the nodes whose tickets are due, or whose terms have changed.
func (g *gang) renew(now time.Time, nodes []Node) (out []Effect) {
	if g.turn.IsZero() && g.places.leadsSomewhere() {
		g.turn = g.clock.at(now).Truncate(turnGrain)
	}
	for _, n := range nodes {
		terms := seatTerms{
			holds: slices.Contains(g.places.holders, n.ID), wounds: !g.turn.IsZero(), stalled: g.surveyed && len(g.places.holders) == 0,
		}
		if q := g.asked[n.ID]; q.seatTerms != terms || !now.Before(q.renew) {
			out = append(out, g.offerSeat(now, n.ID, terms, 0))
		}
	}
	return out
}

func (g *gang) offerSeat(now time.Time, to peer.ID, terms seatTerms, attempt uint64) Effect {
	g.asked[to] = seatQuery{seatTerms: terms, renew: now.Add(timing.FullWait), answered: g.asked[to].answered}
	stage := g.task.Stage
	return Send{To: to, Message: &protocol.Offer{
		Job: g.plan.Job, Reservation: g.id, Tasks: 1, Stage: stage, Needs: NeedsOf(g.plan.Manifest, stage), Turn: g.assigner.turnFor(g.task),
		HoldsElsewhere: !terms.holds,
		Seat: &protocol.SeatOffer{
			Task: g.task, Attempt: attempt, Turn: g.turn, Backfill: g.places.lastStart(now), Stalled: terms.stalled,
		},
	}}
}

// chooseReady returns the nodes of an attempt by rank, or nil if too few are ready. It prefers those that
// stop the fewest preemptible tasks, and then those on which the task has not failed. Portable nodes come last,
// and before them the machine that submitted the job, which is often a laptop too.
func (g *gang) chooseReady(now time.Time, nodes []Node) []Node {
	ready := slices.DeleteFunc(slices.Clone(nodes), func(n Node) bool { return !g.places.at[n.ID].Ready })
	if len(ready) < g.ranks() {
		return nil
	}
	failed, stationary := g.retries.rule(g.task).Tried, slices.DeleteFunc(slices.Clone(ready), func(n Node) bool { return n.Portable })
	drawback := func(n Node) int {
		switch {
		case failed[n.ID]:
			return 3
		case g.plan.prefersStationary(n, stationary):
			return 2
		case n.ID == g.plan.Manifest.Submitter:
			return 1
		}
		return 0
	}
	g.selector.sortByLoad(ready)
	slices.SortStableFunc(ready, func(a, b Node) int {
		return cmp.Or(cmp.Compare(g.places.at[a.ID].Stops, g.places.at[b.ID].Stops), drawback(a)-drawback(b))
	})
	return ready[:g.ranks()]
}

// reserve asks the nodes of a new attempt to reserve their seats.
func (g *gang) reserve(now time.Time, nodes []Node) (out []Effect) {
	o := &offer{keys: []protocol.Key{g.task}, bids: map[peer.ID]*protocol.Bid{}, closes: now.Add(timing.FullWait + longestTrip(nodes))}
	g.attempt = g.rng.Uint64() | 1
	g.reserving = o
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
	g.retries.seats[g.task] = slices.Clone(o.asked)
	preempts := slices.ContainsFunc(o.asked, func(id peer.ID) bool { return g.places.at[id].Stops > 0 })
	award := g.assigner.assign(now, o, &bidder{id: first, ends: []time.Duration{0}, preempts: preempts}, o.keys, claim{by: first})
	award.Reservation, award.Others = g.attempt, o.asked[1:]
	g.offers.lastAward = now
	// The next task keeps the tickets, but awaits its own turn.
	for id := range g.asked {
		g.asked[id] = seatQuery{}
	}
	g.gangWait = gangWait{id: g.id, task: g.task, asked: g.asked}
	return []Effect{Send{To: first, Message: award}}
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

// leaveQueues releases all seats and tickets.
func (g *gang) leaveQueues() []Effect {
	out := g.releaseSeats()
	for _, id := range slices.Sorted(maps.Keys(g.asked)) {
		out = append(out, g.release(id, g.id))
	}
	g.gangWait = gangWait{}
	return out
}
