package scheduler

import (
	"fmt"
	"maps"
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

// capable returns the live nodes that can run a stage's tasks.
func (s *Steward) capable(stage int) []Node {
	needs := NeedsOf(s.plan.Manifest, stage)
	var out []Node
	for _, n := range s.nodes {
		if n.Guest && len(s.plan.Manifest.Stages[stage].Steps) == 0 {
			continue
		}
		if n.Can(needs) == "" && !n.Paused && !s.plan.distrusted[n.ID] {
			out = append(out, n)
		}
	}
	return out
}

// offerReady offers ready tasks until none are left, no node can be asked, or maxOffers are open.
func (s *Steward) offerReady(now time.Time) []Effect {
	var out []Effect
	s.waiting = s.missingInput()
	noCandidates := map[protocol.Key]bool{} // tasks for which no node can be asked now
	unable := map[peer.ID]bool{}            // chosen nodes of at-most-once tasks that cannot be asked
	var blocked [][]peer.ID                 // sets of voters beside which no node can be asked now
	skip := func(k protocol.Key) bool {
		if noCandidates[k] || s.inputRetries[k].until.After(now) {
			return true
		}
		if slices.ContainsFunc(blocked, func(voters []peer.ID) bool { return slices.Equal(voters, s.plan.voters[k]) }) {
			return true
		}
		if s.taken(k) || s.plan.closed(k) {
			return true
		}
		return isOnce(s.plan.Manifest, k.Stage) && unable[s.chosen(k).ID]
	}
	for len(s.offers) < maxOffers {
		keys := s.throttle(now, offerable(s, skip))
		if initial := len(s.offers) == 0 && len(noCandidates)+len(unable)+len(blocked) == 0; initial && len(keys) == 0 {
			return returnTickets(s)
		} else if initial {
			s.tickets.ready = min(len(keys), len(s.nodes))
			s.tickets.holders = s.tickets.holders[:min(len(s.tickets.holders), len(keys))]
		} else if len(keys) == 0 {
			break
		}
		capable := s.capable(keys[0].Stage)
		once := isOnce(s.plan.Manifest, keys[0].Stage)
		if once {
			keys, capable = s.narrowToChosen(keys, capable)
		}
		if len(capable) == 0 && once {
			unable[s.chosen(keys[0]).ID] = true
			continue
		}
		if len(capable) == 0 {
			s.waiting = s.whyNoNode(keys[0].Stage)
			break
		}
		special := s.plan.Ledger.facts.failedTasks()
		if len(special) > 0 {
			keys = isolate(keys, special)
		}
		keys = s.plan.sameVoters(keys)
		eligible := s.plan.eligible(keys[0], capable)
		if len(eligible) == 0 {
			s.waiting = s.plan.describeNoVoter(keys[0])
		}
		if local, holder := s.localTasks(now, keys, eligible); len(local) > 0 {
			out = append(out, s.open(now, local[:s.batchSize(local, holder)], holder, "")...)
			continue
		}
		keys = s.locality.sameHolders(keys)
		ask := s.candidates(now, keys[0], eligible)
		if len(ask) == 0 && once {
			unable[s.chosen(keys[0]).ID] = true
			continue
		}
		if len(ask) == 0 && slices.Contains(special, keys[0]) {
			noCandidates[keys[0]] = true // other tasks may still have candidates
			continue
		}
		if len(ask) == 0 && len(eligible) < len(capable) && len(s.candidates(now, keys[0], capable)) > 0 {
			blocked = append(blocked, s.plan.voters[keys[0]]) // only its voters have room, and other tasks can use it
			continue
		}
		if len(ask) == 0 {
			break // all are busy or backing off; retry after a receipt or the next tick
		}
		keys = keys[:s.batchSize(keys, ask)]
		out = append(out, s.open(now, keys, ask, "")...)
	}
	return out
}

// offerable returns ready tasks of one stage. While no node has room, which is true at most ticks
// of a large job, it does not search beyond the first.
func offerable(s *Steward, skip func(protocol.Key) bool) []protocol.Key {
	keys := s.plan.Ready(1, skip)
	if len(keys) == 0 {
		return nil
	}
	held := s.claimed()
	if !slices.ContainsFunc(s.nodes, func(n Node) bool { return s.room(&n, keys[0].Stage, held) > 0 }) {
		return keys
	}
	return s.plan.Ready(protocol.MaxOfferBatch, skip)
}

// batchSize returns the number of ready tasks to put in one offer. It is as many as the candidates
// have room for, fewer if there are more nodes than tasks, and limited by the inputs that one award
// may name.
func (s *Steward) batchSize(keys []protocol.Key, ask []Node) int {
	room, held := 0, s.claimed()
	for i := range ask {
		room += s.room(&ask[i], keys[0].Stage, held)
	}
	n := max(1, min(len(keys), room, ceilDiv(len(keys)*len(ask), len(s.nodes))))
	if s.plan.Manifest.Policy.Script { // a bid that got nothing would give its slot to a later job
		n = max(n, min(len(keys), room))
	}
	inputs := 0
	for i, k := range keys[:n] {
		if inputs += 1 + size(s.plan.graph.Dependencies(k)); inputs > protocol.MaxInputs && i > 0 {
			return i
		}
	}
	return n
}

func (s *Steward) taken(k protocol.Key) bool {
	if _, held := s.claims.of[k]; held {
		return true
	}
	for _, o := range s.offers {
		if _, found := slices.BinarySearchFunc(o.keys, k, protocol.Key.Compare); found {
			return true
		}
	}
	return false
}

// isolate gives a task that has failed an offer of its own, because it has fewer candidates than
// other tasks.
func isolate(keys, failed []protocol.Key) []protocol.Key {
	if slices.Contains(failed, keys[0]) {
		return keys[:1]
	}
	return without(keys, failed...)
}

func (s *Steward) open(now time.Time, keys []protocol.Key, ask []Node, backupFor peer.ID) []Effect {
	id := s.rng.Uint64()
	trip := longestTrip(ask)
	o := &offer{keys: keys, backupFor: backupFor, bids: map[peer.ID]*protocol.Bid{}, closes: now.Add(bidWait + trip)}
	s.offers[id] = o
	stage := keys[0].Stage
	message := protocol.Offer{
		Job: s.plan.Job, Reservation: id, Tasks: len(keys), Stage: stage,
		Needs: NeedsOf(s.plan.Manifest, stage), Estimate: min(s.roomUnit(stage), protocol.MaxEstimate), Turn: turnFor(s, keys[0]),
	}
	if trip = significantTrip(trip); trip > 0 {
		message.Wait = bidTTL + trip
	}
	share := s.plan.readers(stage)
	for _, in := range first(protocol.MaxOfferInputs, s.plan.Inputs(keys[0], nil)) {
		message.Inputs = append(message.Inputs, protocol.Sized{CID: in.CID, Size: in.Size / share})
	}
	var out []Effect
	for _, n := range ask {
		o.asked = append(o.asked, n.ID)
		m := message
		m.HoldsElsewhere = !s.tickets.holdsOn(n.ID)
		out = append(out, Send{To: n.ID, Message: &m})
	}
	s.history.note(now, protocol.Event{Kind: protocol.EventOffered, Tasks: keys, Peers: o.asked})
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
		return wakeUp(s, now, from, b)
	}
	o := s.offers[b.Reservation]
	if o == nil || !slices.Contains(o.asked, from) {
		if b.Tasks > 0 { // the offer has closed, so release the bidder's reservation
			return []Effect{Send{To: from, Message: &protocol.Award{Job: s.plan.Job, Reservation: b.Reservation}}}
		}
		return nil
	}
	o.bids[from] = b
	delete(s.refused, from)
	s.space.bid(from, b)
	var out []Effect
	switch {
	case b.Refusal != "":
		s.askAfter[from] = now.Add(time.Second)
		s.refused[from] = protocol.Cut(b.Refusal, protocol.MaxName)
		s.history.note(now, protocol.Event{Kind: protocol.EventRefused, Tasks: o.keys, Peer: from, Text: s.refused[from]})
		out = append(out, Noted{Job: s.plan.Job, What: "offer refused", Task: o.keys[0], Peer: from, Why: b.Refusal})
	case b.Tasks == 0:
		s.askAfter[from] = now.Add(min(max(b.Start, idleWait), fullWait)) // or until its next receipt
		s.history.note(now, protocol.Event{Kind: protocol.EventFull, Tasks: o.keys, Peer: from})
	default:
		s.history.note(now, protocol.Event{Kind: protocol.EventBid, Tasks: o.keys, Peer: from, Took: b.Start, Room: b.Tasks})
	}
	noteTicket(s, now, from, b)
	if len(o.bids) == len(o.asked) {
		out = append(out, s.award(now, b.Reservation)...)
	}
	return out
}

// closeOffers awards the offers that have timed out, using the bids received so far.
func (s *Steward) closeOffers(now time.Time) []Effect {
	var out []Effect
	for _, id := range s.offerIDs() {
		o := s.offers[id]
		if o.closes.After(now) {
			continue
		}
		for _, n := range o.asked {
			if o.bids[n] == nil {
				s.askAfter[n] = now.Add(10 * idleWait)
				s.refused[n] = "it did not respond"
				s.tickets.forget(n)
				s.history.note(now, protocol.Event{Kind: protocol.EventSilent, Tasks: o.keys, Peer: n})
			}
		}
		out = append(out, s.award(now, id)...)
	}
	return out
}

func (s *Steward) offerIDs() []uint64 { return slices.Sorted(maps.Keys(s.offers)) }

func (s *Steward) dropOffers() []Effect {
	out := returnTickets(s)
	for _, id := range s.offerIDs() {
		for _, n := range s.offers[id].asked {
			out = append(out, Send{To: n, Message: &protocol.Award{Job: s.plan.Job, Reservation: id}})
		}
	}
	s.offers = map[uint64]*offer{}
	return out
}

// award distributes an offer's tasks among its bidders. It first decides how many each gets, by
// choosing the best bidder for one task at a time. Each bidder then gets a contiguous range,
// because adjacent tasks read the same blocks. Unassigned tasks become ready again.
func (s *Steward) award(now time.Time, id uint64) []Effect {
	o := s.offers[id]
	delete(s.offers, id)
	s.begun = now
	hands, estimate := s.bidders(o), s.expected(o.keys[0])
	// A task may have been claimed or finished since the offer was made.
	keys := slices.DeleteFunc(slices.Clone(o.keys), func(k protocol.Key) bool { return !s.wants(k, o.backupFor) })
	var order []*bidder // in the order in which they were first chosen
	g := survey(s, now, o.keys[0], s.plan.eligible(o.keys[0], s.capable(o.keys[0].Stage)))
	for i := range keys {
		for _, h := range hands {
			if i > 0 && !g.admits(h.id) { // each node was admitted for one task when it was asked
				h.room = 0
			}
		}
		h := s.choose(hands, estimate, s.took[o.keys[0].Stage].n == 0)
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
	for _, h := range hands {
		a := s.assign(now, o, h, spans[h], g.claim(h.id))
		a.Reservation = id
		out = append(out, Send{To: h.id, Message: a})
	}
	return out
}

// assign records a bidder's claims, which are based on c, and returns the award to send to it.
func (s *Steward) assign(now time.Time, o *offer, h *bidder, keys []protocol.Key, c claim) *protocol.Award {
	stage, claims := o.keys[0].Stage, s.claims
	if o.backupFor != "" {
		claims = s.backups
	}
	a := &protocol.Award{Job: s.plan.Job, Turn: turnFor(s, o.keys[0])}
	if len(keys) == 0 {
		return a
	}
	if a.Turn.Voters = voterFilter(s.plan.voters[keys[0]]...); !c.moved {
		a.Turn.Transfer = c.transfer
	}
	if s.plan.Manifest.Stages[stage].IsSource() { // all tasks read the same table of splits
		a.Common = s.inputs(keys[0])
	}
	a.Tasks = make([]protocol.Awarded, len(keys))
	for i, k := range keys {
		if a.Tasks[i].Task = k; a.Common == nil {
			a.Tasks[i].Inputs = s.inputs(k)
		}
		c.awarded = now
		c.until = now.Add(timeoutsOf(s.plan.Manifest).claim)
		c.predicted = h.ends[i]
		claims.set(k, c)
	}
	s.history.note(now, protocol.Event{Kind: protocol.EventAwarded, Tasks: keys, Peer: h.id})
	if h.why.Tasks = keys; h.why.Kind != "" && o.backupFor == "" {
		s.history.note(now, h.why)
	}
	return a
}

// wants reports whether task k should still be awarded, either as a first run or as a backup for
// node backupFor. Its inputs may have become contested since the offer, and a worker cannot decode
// an award with an undefined input.
func (s *Steward) wants(k protocol.Key, backupFor peer.ID) bool {
	if !s.plan.needed(k) || !s.plan.ready(k) || s.plan.withdrawn(k) {
		return false
	}
	c, held := s.claims.of[k]
	if backupFor == "" {
		return !held
	}
	_, twice := s.backups.of[k]
	return held && c.by == backupFor && !twice
}

// turnFor returns the queueing parameters for an offer that begins with task k. A task that has failed
// has an offer of its own.
func turnFor(s *Steward, k protocol.Key) protocol.Turn {
	t := TurnOf(s.plan.Manifest, k.Stage, s.took[k.Stage].mean())
	t.Memory = max(t.Memory, s.plan.retryMemory(k))
	t.Failed, t.MayMove = attempts(s, k)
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
func (s *Steward) inputs(k protocol.Key) []protocol.Input {
	inputs := s.plan.Inputs(k, s.coordinators)
	if s.plan.Manifest.Stages[k.Stage].IsSource() {
		inputs[0].Holders = first(maxHolders, s.split(k).Holders)
	}
	return inputs
}

// whyNoNode explains why no live node can run a stage.
func (s *Steward) whyNoNode(stage int) string {
	if why := whyPaused(s.nodes, s.plan.Manifest, stage); why != "" {
		return why
	}
	needs := NeedsOf(s.plan.Manifest, stage)
	missed := ""
	could := func(n Node) bool {
		return n.CanLater(needs) && !s.plan.distrusted[n.ID]
	}
	if at := slices.IndexFunc(s.nodes, could); at >= 0 {
		missed = fmt.Sprintf("node %s could run it but accepts no work now (the job continues when it does); ", s.nodes[at].ID)
	} else if at := slices.IndexFunc(s.gone, could); at >= 0 {
		missed = fmt.Sprintf("node %s could run it but is offline (the job continues when it returns); ", s.gone[at].ID)
	}
	return fmt.Sprintf("no live node can run stage %q: %s%s", s.plan.Manifest.Stages[stage].Name, missed, Reasons(s.nodes, func(n *Node) string {
		if s.plan.distrusted[n.ID] && n.Can(needs) == "" {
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
