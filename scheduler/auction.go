package scheduler

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/lists"
	"github.com/meshnode/meshnode/scheduler/internal/timing"
	"github.com/meshnode/meshnode/scheduler/internal/worker"
)

// auction is the ordinary placer: it makes offers, collects the bids, and awards the tasks. The selector
// decides which nodes are asked and which bids win.
//
// Invariants:
//   - A task is awarded only if it is still wanted when its offer closes, and the award creates a claim.
//   - Every bid for tasks is answered with an Award, if only an empty one, which releases the room that
//     the bidder has reserved.
//   - An offer that places none of its wanted tasks is repeated only a bounded number of times while no time
//     passes. This node answers its own offers in no time, so it would otherwise freeze.
type auction struct {
	plan     *Plan
	clock    *jobClock
	rng      *rand.Rand
	history  *history
	took     runTimes
	cluster  *cluster
	backoffs *nodeBackoffs
	claims   *claimTracker
	offers   *offerBook
	retries  *retries
	space    *spaceWait
	router   *router
	selector *selector
	assigner *assigner
	restarts *restartTracker // nil unless the job is a service

	tickets tickets
	first   firstOffer
	search  roomSearch
	active  time.Time // when a task was last claimed or finished, or else the first tick
}

// hasWaited reports whether the job has had no task on any node for some seconds.
func (a *auction) hasWaited(now time.Time) bool {
	return !a.active.IsZero() && now.Sub(a.active) > worker.GatherFor
}

func (a *auction) place(now time.Time) ([]Effect, wait) { return a.placeWithin(now, unrestricted{}) }

// placeWithin is place for the tasks and nodes that a restriction leaves.
func (a *auction) placeWithin(now time.Time, r restriction) ([]Effect, wait) {
	out, why := a.offerReady(now, r)
	switch {
	case why == "":
		return out, wait{}
	case a.lacksCapableNode():
		return out, wait{why, protocol.CauseNoNode}
	}
	return out, wait{why, protocol.CauseOther}
}

func (*auction) returned(time.Time, peer.ID, *protocol.Return) {}

func (a *auction) backlog() backlog {
	awaitsBids := len(a.offers.open) > 0 || a.first.isPending()
	return backlog{hasTickets: len(a.tickets.at) > 0, awaitsBids: awaitsBids, mayLeave: maxUnplaced}
}

func (a *auction) bestPlace() int { return a.tickets.place() }

// offerReady offers ready tasks until none are left, no node can be asked, or maxOffers are open. It
// also returns the reason that a task cannot run, if it has met one.
func (a *auction) offerReady(now time.Time, r restriction) (out []Effect, waiting string) {
	waiting = a.retries.missingInput()
	noCandidates := map[protocol.Key]bool{} // tasks for which no node can be asked now
	setAside := 0                           // how often the restriction has set tasks aside
	var blocked [][]peer.ID                 // sets of voters beside which no node can be asked now
	skip := func(k protocol.Key) bool {
		if noCandidates[k] || a.retries.delayed(now, k) {
			return true
		}
		if slices.ContainsFunc(blocked, func(voters []peer.ID) bool { return slices.Equal(voters, a.plan.votes.voters[k]) }) {
			return true
		}
		return a.plan.closed(k) || r.skips(k)
	}
	for len(a.offers.open) < maxOffers {
		keys := a.assigner.throttle(now, a.offerable(now, skip))
		noneSkipped := len(noCandidates)+setAside+len(blocked) == 0
		if len(a.offers.open) == 0 && noneSkipped { // keys shows how many tasks wait
			if len(keys) == 0 {
				return a.returnTickets(), waiting
			}
			a.tickets.setWaiting(len(keys), len(a.cluster.live))
		}
		if len(keys) == 0 {
			break
		}
		keys, capable := r.narrow(keys, a.cluster.sharedCapable(keys[0].Stage))
		if len(capable) == 0 && r.setAside(keys[0]) {
			setAside++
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
		keys = a.plan.votes.sameVoters(keys)
		eligible := a.plan.votes.eligible(keys[0], capable)
		if len(eligible) == 0 {
			waiting = a.plan.votes.describeNoVoter(keys[0])
		}
		if local, holder := a.selector.localTasks(now, keys, eligible); len(local) > 0 {
			out = append(out, a.open(now, local[:a.selector.batchSize(local, holder)], holder, "")...)
			continue
		}
		keys = a.router.locality.sameHolders(keys)
		ask := a.whomToAsk(now, keys[0], eligible)
		ask = slices.DeleteFunc(ask, func(n Node) bool { return a.awaitsStationary(now, n) })
		if len(ask) == 0 && r.setAside(keys[0]) {
			setAside++
			continue
		}
		if len(ask) == 0 && slices.Contains(special, keys[0]) && len(a.selector.askable(now, keys[0].Stage, capable)) > 0 {
			noCandidates[keys[0]] = true // other tasks may still have candidates
			continue
		}
		if len(ask) == 0 && len(eligible) < len(capable) && len(a.selector.candidates(now, keys[0], capable)) > 0 {
			blocked = append(blocked, a.plan.votes.voters[keys[0]]) // only its voters have room, and other tasks can use it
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

// offerable returns the free tasks of one stage from which the next offer is chosen.
func (a *auction) offerable(now time.Time, skip func(protocol.Key) bool) []protocol.Key {
	keys := a.assigner.free(1, skip)
	if len(keys) == 0 {
		return nil
	}
	if window := a.selector.window(now, keys[0].Stage); window > 1 {
		return a.assigner.free(window, skip)
	}
	return keys
}

// isolate gives a task that has failed an offer of its own, because it has fewer candidates than
// other tasks.
func isolate(keys, failed []protocol.Key) []protocol.Key {
	if slices.Contains(failed, keys[0]) {
		return keys[:1]
	}
	return lists.Without(keys, failed...)
}

// open offers tasks to some nodes. For a backup run, backupFor is the first run's node.
func (a *auction) open(now time.Time, keys []protocol.Key, ask []Node, backupFor peer.ID) []Effect {
	id := a.rng.Uint64()
	trip := longestTrip(ask)
	o := &offer{keys: keys, backupFor: backupFor, bids: map[peer.ID]*protocol.Bid{}, closes: now.Add(timing.BidWait + trip)}
	a.offers.add(id, o)
	stage := keys[0].Stage
	a.tickets.stage = stage
	message := protocol.Offer{
		Job: a.plan.Job, Reservation: id, Tasks: len(keys), Stage: stage,
		Needs: NeedsOf(a.plan.Manifest, stage), Estimate: min(a.selector.roomUnit(stage), protocol.MaxEstimate), Turn: a.assigner.turnFor(keys[0]),
	}
	message.Waited = a.hasWaited(now)
	if !message.Turn.Script {
		message.Turn.Submitted = a.waitingSince(now, stage)
	}
	if trip = significantTrip(trip); trip > 0 {
		message.Wait = worker.BidTTL + trip
	}
	share := a.plan.readers(stage)
	for _, in := range lists.First(protocol.MaxOfferInputs, a.plan.Inputs(keys[0], nil)) {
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
	return min(trip, timing.MaxTrip)
}

// longestTrip returns the longest round-trip time to any of the nodes.
func longestTrip(nodes []Node) time.Duration {
	longest := time.Duration(0)
	for i := range nodes {
		longest = max(longest, min(nodes[i].Trip, timing.MaxTrip))
	}
	return longest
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
				a.noteSilence(now, n)
				a.history.note(now, protocol.Event{Kind: protocol.EventSilent, Tasks: o.keys, Peer: n})
			}
		}
		out = append(out, a.award(now, id)...)
	}
	return out
}

func (a *auction) giveUp() []Effect {
	out := a.returnTickets()
	for _, id := range a.offers.ids() {
		for _, n := range a.offers.open[id].asked {
			out = append(out, Send{To: n, Message: &protocol.Award{Job: a.plan.Job, Reservation: id}})
		}
	}
	a.offers.clear()
	a.first.end()
	return out
}
