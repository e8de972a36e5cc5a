package scheduler

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// offer is a batch of tasks on which some nodes have been asked to bid. It holds either ready
// tasks, or one straggler that needs a backup run.
type offer struct {
	backupFor peer.ID
	keys      []protocol.Key // sorted
	asked     []peer.ID
	bids      map[peer.ID]*protocol.Bid
	closes    time.Time
}

// offerBook holds the offers that await bids.
//
// Invariants:
//   - At most maxOffers offers are open, and a ready task is in at most one of them.
//   - An offer has bids only from the nodes that it asked.
type offerBook struct {
	open      map[uint64]*offer // by reservation number
	lastAward time.Time
}

// has reports whether task k is in an open offer.
func (b *offerBook) has(k protocol.Key) bool {
	for _, o := range b.open {
		if _, found := slices.BinarySearchFunc(o.keys, k, protocol.Key.Compare); found {
			return true
		}
	}
	return false
}

func (b *offerBook) add(id uint64, o *offer) { b.open[id] = o }

// close removes an offer in order to award its tasks.
func (b *offerBook) close(now time.Time, id uint64) *offer {
	o := b.open[id]
	delete(b.open, id)
	b.lastAward = now
	return o
}

// clear removes all offers without awarding them.
func (b *offerBook) clear() { clear(b.open) }

// auction hands out ready tasks: it makes offers, collects the bids, and awards the tasks. The selector
// decides which nodes are asked and which bids win.
//
// Invariants:
//   - A task is awarded only if it is still wanted when its offer closes, and it is claimed from then on.
//   - Every bid for tasks is answered with an Award, if only an empty one, which releases the room that
//     the bidder has reserved.
type auction struct {
	plan     *Plan
	rng      *rand.Rand
	role     *role
	history  *history
	took     runTimes
	cluster  *cluster
	backoffs *nodeBackoffs
	claims   *claimTracker
	offers   *offerBook
	retries  *retries
	space    *spaceWait
	once     *onceState
	router   *router
	selector *selector

	tickets tickets
}

// capable returns the live nodes that can run a stage's tasks.
func (cl *cluster) capable(stage int) []Node {
	needs := NeedsOf(cl.plan.Manifest, stage)
	var out []Node
	for _, n := range cl.live {
		if n.Guest && len(cl.plan.Manifest.Stages[stage].Steps) == 0 {
			continue
		}
		if n.Can(needs) == "" && !n.Paused && !cl.plan.distrusted[n.ID] {
			out = append(out, n)
		}
	}
	return out
}

// offerReady offers ready tasks until none are left, no node can be asked, or maxOffers are open. It
// also returns the reason that a task cannot run, if it has met one.
func (a *auction) offerReady(now time.Time) (out []Effect, waiting string) {
	waiting = a.retries.missingInput()
	noCandidates := map[protocol.Key]bool{} // tasks for which no node can be asked now
	unable := map[peer.ID]bool{}            // chosen nodes of at-most-once tasks that cannot be asked
	var blocked [][]peer.ID                 // sets of voters beside which no node can be asked now
	skip := func(k protocol.Key) bool {
		if noCandidates[k] || a.retries.delayed(now, k) {
			return true
		}
		if slices.ContainsFunc(blocked, func(voters []peer.ID) bool { return slices.Equal(voters, a.plan.voters[k]) }) {
			return true
		}
		if a.taken(k) || a.plan.closed(k) {
			return true
		}
		return isOnce(a.plan.Manifest, k.Stage) && unable[a.once.chosen(k).ID]
	}
	for len(a.offers.open) < maxOffers {
		keys := a.throttle(now, a.offerable(skip))
		noneSkipped := len(noCandidates)+len(unable)+len(blocked) == 0
		if len(a.offers.open) == 0 && noneSkipped { // keys shows how many tasks wait
			if len(keys) == 0 {
				return a.returnTickets(), waiting
			}
			a.tickets.setWaiting(len(keys), len(a.cluster.live))
		}
		if len(keys) == 0 {
			break
		}
		capable := a.cluster.capable(keys[0].Stage)
		once := isOnce(a.plan.Manifest, keys[0].Stage)
		if once {
			keys, capable = a.once.narrowToChosen(keys, capable)
		}
		if len(capable) == 0 && once {
			unable[a.once.chosen(keys[0]).ID] = true
			continue
		}
		if len(capable) == 0 {
			waiting = a.cluster.whyNoNode(keys[0].Stage)
			break
		}
		special := a.plan.Ledger.facts.failedTasks()
		if len(special) > 0 {
			keys = isolate(keys, special)
		}
		keys = a.plan.sameVoters(keys)
		eligible := a.plan.eligible(keys[0], capable)
		if len(eligible) == 0 {
			waiting = a.plan.describeNoVoter(keys[0])
		}
		if local, holder := a.selector.localTasks(now, keys, eligible); len(local) > 0 {
			out = append(out, a.open(now, local[:a.selector.batchSize(local, holder)], holder, "")...)
			continue
		}
		keys = a.router.locality.sameHolders(keys)
		ask := a.selector.candidates(now, keys[0], eligible)
		if len(ask) == 0 && once {
			unable[a.once.chosen(keys[0]).ID] = true
			continue
		}
		if len(ask) == 0 && slices.Contains(special, keys[0]) {
			noCandidates[keys[0]] = true // other tasks may still have candidates
			continue
		}
		if len(ask) == 0 && len(eligible) < len(capable) && len(a.selector.candidates(now, keys[0], capable)) > 0 {
			blocked = append(blocked, a.plan.voters[keys[0]]) // only its voters have room, and other tasks can use it
			continue
		}
		if len(ask) == 0 {
			break // all are busy or backing off; retry after a receipt or the next tick
		}
		keys = keys[:a.selector.batchSize(keys, ask)]
		out = append(out, a.open(now, keys, ask, "")...)
	}
	return out, waiting
}

// offerable returns ready tasks of one stage. While no node has room, which is true at most ticks
// of a large job, it does not search beyond the first.
func (a *auction) offerable(skip func(protocol.Key) bool) []protocol.Key {
	keys := a.plan.Ready(1, skip)
	if len(keys) == 0 {
		return nil
	}
	held := a.claims.perNode()
	if !slices.ContainsFunc(a.cluster.live, func(n Node) bool { return a.selector.room(&n, keys[0].Stage, held) > 0 }) {
		return keys
	}
	return a.plan.Ready(protocol.MaxOfferBatch, skip)
}

// batchSize returns the number of ready tasks to put in one offer. It is as many as the candidates
// have room for, fewer if there are more nodes than tasks, and limited by the inputs that one award
// may name.
func (sel *selector) batchSize(keys []protocol.Key, ask []Node) int {
	room, held := 0, sel.claims.perNode()
	for i := range ask {
		room += sel.room(&ask[i], keys[0].Stage, held)
	}
	n := max(1, min(len(keys), room, ceilDiv(len(keys)*len(ask), len(sel.cluster.live))))
	if sel.plan.Manifest.Policy.Script { // a bid that got nothing would give its slot to a later job
		n = max(n, min(len(keys), room))
	}
	inputs := 0
	for i, k := range keys[:n] {
		if inputs += 1 + size(sel.plan.graph.Dependencies(k)); inputs > protocol.MaxInputs && i > 0 {
			return i
		}
	}
	return n
}

// taken reports whether task k is claimed or offered.
func (a *auction) taken(k protocol.Key) bool {
	_, held := a.claims.primary.of[k]
	return held || a.offers.has(k)
}

// isolate gives a task that has failed an offer of its own, because it has fewer candidates than
// other tasks.
func isolate(keys, failed []protocol.Key) []protocol.Key {
	if slices.Contains(failed, keys[0]) {
		return keys[:1]
	}
	return without(keys, failed...)
}

// open offers tasks to some nodes. For a backup run, backupFor is the node that has the first run.
func (a *auction) open(now time.Time, keys []protocol.Key, ask []Node, backupFor peer.ID) []Effect {
	id := a.rng.Uint64()
	trip := longestTrip(ask)
	o := &offer{keys: keys, backupFor: backupFor, bids: map[peer.ID]*protocol.Bid{}, closes: now.Add(bidWait + trip)}
	a.offers.add(id, o)
	stage := keys[0].Stage
	message := protocol.Offer{
		Job: a.plan.Job, Reservation: id, Tasks: len(keys), Stage: stage,
		Needs: NeedsOf(a.plan.Manifest, stage), Estimate: min(a.selector.roomUnit(stage), protocol.MaxEstimate), Turn: a.turnFor(keys[0]),
	}
	if trip = significantTrip(trip); trip > 0 {
		message.Wait = bidTTL + trip
	}
	share := a.plan.readers(stage)
	for _, in := range first(protocol.MaxOfferInputs, a.plan.Inputs(keys[0], nil)) {
		message.Inputs = append(message.Inputs, protocol.Sized{CID: in.CID, Size: in.Size / share})
	}
	var out []Effect
	for _, n := range ask {
		o.asked = append(o.asked, n.ID)
		m := message
		m.HoldsElsewhere = !a.tickets.holdsOn(n.ID)
		out = append(out, Send{To: n.ID, Message: &m})
	}
	a.history.note(now, protocol.Event{Kind: protocol.EventOffered, Tasks: keys, Peers: o.asked})
	return out
}

// significantTrip returns a round-trip time, or 0 if it is so short that a worker's normal queue
// covers it.
func significantTrip(trip time.Duration) time.Duration {
	if trip < distantTrip {
		return 0
	}
	return min(trip, maxTrip)
}

// longestTrip returns the longest round-trip time to any of the nodes.
func longestTrip(nodes []Node) time.Duration {
	longest := time.Duration(0)
	for i := range nodes {
		longest = max(longest, min(nodes[i].Trip, maxTrip))
	}
	return longest
}

// Bid handles a reply to an offer. After the last reply, it awards the tasks.
func (s *Steward) Bid(now time.Time, from peer.ID, b *protocol.Bid) []Effect {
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

// closeOffers awards the offers that have timed out, using the bids received so far.
func (a *auction) closeOffers(now time.Time) []Effect {
	var out []Effect
	for _, id := range a.offers.ids() {
		o := a.offers.open[id]
		if o.closes.After(now) {
			continue
		}
		for _, n := range o.asked {
			if o.bids[n] == nil {
				a.backoffs.refuse(n, "it did not respond", now.Add(10*idleWait))
				a.tickets.forget(n)
				a.history.note(now, protocol.Event{Kind: protocol.EventSilent, Tasks: o.keys, Peer: n})
			}
		}
		out = append(out, a.award(now, id)...)
	}
	return out
}

func (b *offerBook) ids() []uint64 { return slices.Sorted(maps.Keys(b.open)) }

// dropOffers cancels all offers, and gives up all tickets.
func (a *auction) dropOffers() []Effect {
	out := a.returnTickets()
	for _, id := range a.offers.ids() {
		for _, n := range a.offers.open[id].asked {
			out = append(out, Send{To: n, Message: &protocol.Award{Job: a.plan.Job, Reservation: id}})
		}
	}
	a.offers.clear()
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
	g := a.router.survey(now, o.keys[0], a.plan.eligible(o.keys[0], a.cluster.capable(o.keys[0].Stage)))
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
	if award.Turn.Voters = voterFilter(a.plan.voters[keys[0]]...); !c.moved {
		award.Turn.Transfer = c.transfer
	}
	if a.plan.Manifest.Stages[stage].IsSource() { // all tasks read the same table of splits
		award.Common = a.inputs(keys[0])
	}
	award.Tasks = make([]protocol.Awarded, len(keys))
	for i, k := range keys {
		if award.Tasks[i].Task = k; award.Common == nil {
			award.Tasks[i].Inputs = a.inputs(k)
		}
		c.predicted = h.ends[i]
		a.claims.awarded(now, k, c, o.backupFor != "")
	}
	a.history.note(now, protocol.Event{Kind: protocol.EventAwarded, Tasks: keys, Peer: h.id})
	if h.why.Tasks = keys; h.why.Kind != "" && o.backupFor == "" {
		a.history.note(now, h.why)
	}
	return award
}

// wants reports whether task k should still be awarded, either as a first run or as a backup for
// node backupFor. Its inputs may have become contested since the offer, and a worker cannot decode
// an award with an undefined input.
func (t *claimTracker) wants(k protocol.Key, backupFor peer.ID) bool {
	if !t.plan.needed(k) || !t.plan.ready(k) || t.plan.withdrawn(k) {
		return false
	}
	c, held := t.primary.of[k]
	if backupFor == "" {
		return !held
	}
	_, twice := t.backup.of[k]
	return held && c.by == backupFor && !twice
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

// whyNoNode explains why no live node can run a stage.
func (cl *cluster) whyNoNode(stage int) string {
	if why := whyPaused(cl.live, cl.plan.Manifest, stage); why != "" {
		return why
	}
	needs := NeedsOf(cl.plan.Manifest, stage)
	missed := ""
	could := func(n Node) bool {
		return n.CanLater(needs) && !cl.plan.distrusted[n.ID]
	}
	if at := slices.IndexFunc(cl.live, could); at >= 0 {
		missed = fmt.Sprintf("node %s could run it but accepts no work now (the job continues when it does); ", cl.live[at].ID)
	} else if at := slices.IndexFunc(cl.gone, could); at >= 0 {
		missed = fmt.Sprintf("node %s could run it but is offline (the job continues when it returns); ", cl.gone[at].ID)
	}
	return fmt.Sprintf("no live node can run stage %q: %s%s", cl.plan.Manifest.Stages[stage].Name, missed, Reasons(cl.live, func(n *Node) string {
		if cl.plan.distrusted[n.ID] && n.Can(needs) == "" {
			return "other nodes disagree with its results"
		}
		return n.Can(needs)
	}))
}

// maxReasons is the number of nodes that Reasons lists.
const maxReasons = 3

// Reasons lists the first few nodes, each with the reason that it cannot run a task.
func Reasons(nodes []Node, why func(*Node) string) string {
	if len(nodes) == 0 {
		return "no live node is known"
	}
	var parts []string
	for i := range nodes[:min(len(nodes), maxReasons)] {
		parts = append(parts, fmt.Sprintf("node %s: %s", nodes[i].ID, why(&nodes[i])))
	}
	switch more := len(nodes) - maxReasons; {
	case more == 1:
		parts = append(parts, "and 1 more node")
	case more > 1:
		parts = append(parts, fmt.Sprintf("and %d more nodes", more))
	}
	return strings.Join(parts, "; ")
}
