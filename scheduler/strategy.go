package scheduler

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/sorting"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/lists"
	"github.com/meshnode/meshnode/scheduler/internal/member"
	"github.com/meshnode/meshnode/scheduler/internal/worker"
)

// selector applies the job's strategy: it picks the nodes to ask about a task, and the best of their bids.
//
// Invariants:
//   - It changes no claim or offer. The auction carries out its choices.
//   - A candidate is not backing off, has no unanswered offer, and is expected to have room or to issue a ticket.
type selector struct {
	plan     *Plan
	self     peer.ID
	rng      *rand.Rand
	took     runTimes
	cluster  *cluster
	backoffs *nodeBackoffs
	claims   *claimTracker
	offers   *offerBook
	retries  *retries
	space    *spaceWait
	router   *router

	pace pace
}

// finished compares the time that a claimed task took with the prediction at its award.
func (sel *selector) finished(now time.Time, c claim) {
	if !c.awarded.IsZero() {
		sel.pace.note(c.by, c.predicted, now.Sub(c.awarded))
	}
}

// candidates returns the nodes to ask about task k, according to the job's strategy. It leaves out
// nodes that were just full or refused, and those that are too far from the task's data. It includes
// nodes on which the task has failed only after no other was available for a while.
func (sel *selector) candidates(now time.Time, k protocol.Key, capable []Node) []Node {
	ruling := sel.retries.rule(k)
	failed := ruling.Tried
	capable = member.WithMemory(sel.retries.admitted(now, k, capable), ruling.Memory)
	held := sel.claims.perNode()
	open := sel.askable(now, k.Stage, capable, held)
	if fresh := slices.DeleteFunc(slices.Clone(open), func(n Node) bool { return failed[n.ID] }); len(fresh) > 0 {
		open = fresh
	}
	if len(open) > 0 && len(failed) == 0 {
		g := sel.router.survey(now, k, capable)
		open = slices.DeleteFunc(open, func(n Node) bool { return !g.admits(n.ID) })
	}
	if home := sel.runLocally(k, open, held); home != nil {
		return home
	}
	sel.sortByLoad(open, held)
	switch sel.plan.Manifest.Policy.Strategy {
	case protocol.AtRandom:
		sel.rng.Shuffle(len(open), func(i, j int) { open[i], open[j] = open[j], open[i] })
	case protocol.ByResource:
		sorting.StableBy(open, func(a, b Node) int {
			return cmp.Compare(b.Has.Cores-max(b.Load, held[b.ID]), a.Has.Cores-max(a.Load, held[a.ID]))
		})
	case protocol.ByLocality:
		open = nearFirst(open, sel.router.near(k), protocol.OfferFanout)
	default:
		open = nearFirst(open, sel.router.near(k), protocol.OfferFanout/2)
	}
	return lists.First(protocol.OfferFanout, sel.stationaryFirst(open, held))
}

// stationaryFirst moves the portable nodes to the end that would leave the job's scripts to one of the others,
// going by their reported loads.
func (sel *selector) stationaryFirst(nodes []Node, held map[peer.ID]int) []Node {
	if len(sel.cluster.portables) == 0 {
		return nodes
	}
	withRoom := slices.DeleteFunc(slices.Clone(nodes), func(n Node) bool { return max(n.Load, held[n.ID]) >= n.Slots })
	sorting.StableBy(nodes, func(a, b Node) int {
		return lists.TrueFirst(!sel.plan.prefersStationary(a, withRoom), !sel.plan.prefersStationary(b, withRoom))
	})
	return nodes
}

// askable returns the nodes that can be sent an offer now, and are expected to have room or to keep the job's place.
func (sel *selector) askable(now time.Time, stage int, nodes []Node, held map[peer.ID]int) []Node {
	asked := sel.offers.awaited()
	return slices.DeleteFunc(slices.Clone(nodes), func(n Node) bool {
		backingOff := sel.backoffs.active(now, n.ID) || sel.space.bars(n.ID)
		isFull := sel.room(&n, stage, held) == 0 && !sel.keepsPlace(&n, stage)
		return backingOff || asked[n.ID] || isFull
	})
}

// keepsPlace reports whether a node that is full with the job's tasks must still be asked, for a ticket. That is so if
// it queues none in advance, because each slot that becomes free would go to another job.
func (sel *selector) keepsPlace(n *Node, stage int) bool {
	return worker.Capacity(1, sel.roomUnit(stage), significantTrip(n.Trip)) == 1
}

// distantTrip is a round-trip time that exceeds the run time of a tiny task.
const distantTrip = 10 * time.Millisecond

// runLocally returns just this node if it is idle, the others are distant, and the task is typical
// of a tiny job: a concatenation, or a stage's only task with its input here. Using another node
// would cost one round trip for the offer and another for the result.
func (sel *selector) runLocally(k protocol.Key, open []Node, held map[peer.ID]int) []Node {
	stage, strategy := &sel.plan.Manifest.Stages[k.Stage], sel.plan.Manifest.Policy.WithDefaults().Strategy
	i := slices.IndexFunc(open, func(n Node) bool { return n.ID == sel.self })
	idleHere := i >= 0 && open[i].Load+held[sel.self] <= 0
	if !idleHere || strategy != protocol.ByLoad || longestTrip(open) < distantTrip {
		return nil
	}
	if len(stage.Steps) > 0 && sel.plan.prefersStationary(open[i], open) {
		return nil
	}
	if stage.Kind == protocol.ConcatStage || stage.Tasks == 1 && slices.Contains(sel.router.near(k), sel.self) {
		return open[i : i+1]
	}
	return nil
}

// nearFirst moves up to n of the nodes in near to the front.
func nearFirst(nodes []Node, near []peer.ID, n int) []Node {
	var out, rest []Node
	for _, x := range nodes {
		if len(out) < n && slices.Contains(near, x.ID) {
			out = append(out, x)
		} else {
			rest = append(rest, x)
		}
	}
	return append(out, rest...)
}

// sortByLoad sorts nodes by ascending load, using their hints and the known claims. It adds jitter,
// so that many coordinators do not all ask the same nodes.
func (sel *selector) sortByLoad(nodes []Node, claimed map[peer.ID]int) {
	score := make(map[peer.ID]float64, len(nodes))
	for _, n := range nodes {
		load := float64(max(n.Load, claimed[n.ID])) / float64(max(1, n.Slots))
		if n.ID == sel.backoffs.lastFree {
			load -= 0.5
		}
		score[n.ID] = load + sel.rng.Float64()/2
	}
	sorting.StableBy(nodes, func(a, b Node) int { return cmp.Compare(score[a.ID], score[b.ID]) })
}

// room returns how many more tasks of a stage a node is expected to take. It returns 0 until half
// of the node's queue has been served, so that each message carries many tasks.
func (sel *selector) room(n *Node, stage int, held map[peer.ID]int) int {
	estimate, needs := sel.roomUnit(stage), NeedsOf(sel.plan.Manifest, stage)
	slots, cores := max(1, n.Slots), max(1, needs.Cores)
	if needs.Script { // even a node that is full with this job must keep its place
		return slots/cores + 1
	}
	most := max(1, worker.Capacity(slots, estimate, significantTrip(n.Trip))/cores)
	room := most - held[n.ID]
	if waiting := most - slots/cores; waiting > 1 && room < (waiting+1)/2 {
		return 0
	}
	return max(0, room)
}

// roomUnit returns the task length by which a node's room for a stage is measured. Tasks that
// concatenate the results of short tasks use the length of those. By their own length they would
// fit only into an empty queue, and would block all other offers until then.
func (sel *selector) roomUnit(stage int) time.Duration {
	if data := DataStage(sel.plan.Manifest); stage > data {
		if short := sel.took[data].Mean(); 0 < short && short <= worker.ShortTask {
			return short
		}
	}
	return sel.took[stage].Mean()
}

// bidder is the state of one bid while tasks are being distributed.
type bidder struct {
	id    peer.ID
	node  Node
	bid   *protocol.Bid
	start time.Duration // the delay until its next task would start
	room  int
	score float64         // lower is better
	ends  []time.Duration // the predicted end of each assigned task, relative to the award
	why   protocol.Event  // explains the choice of this node, unless its Kind is empty

	preempts bool // an assigned task needs the room of preemptible scripts
}

// expected estimates the run time of task k as the mean of its stage. Until a task of the stage has
// finished, it assumes twice the time to fetch all inputs. With less, the node that lacks the least
// data would get two tasks while others get none.
func (sel *selector) expected(k protocol.Key) time.Duration {
	if sel.took[k.Stage].N > 0 {
		return max(sel.took[k.Stage].Mean(), time.Millisecond)
	}
	reads, _ := sel.plan.inputBytes(k, Split{sel.router.split(k).Bytes, sel.cluster.storing})
	return max(travelTime(2*reads, assumedRate), time.Millisecond)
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
	if sel.plan.traits.Scripts { // a bid that got nothing would give its slot to a later job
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

// idleSlot reports whether some node has a free slot, according to both the claims and its reported
// load.
func (sel *selector) idleSlot() bool {
	held := sel.claims.perNode()
	return slices.ContainsFunc(sel.cluster.live, func(n Node) bool {
		takesWork := !n.NoWork && !n.Draining && !n.Paused
		return takesWork && max(n.Load, held[n.ID]) < n.Slots
	})
}

// pace is, for each node, a moving average of the ratio of actual to predicted time.
type pace map[peer.ID]float64

const (
	// paceWeight is the weight of the latest task in that average.
	paceWeight = 0.2
	// paceBound is the largest factor by which a node is assumed to be slower or faster than it
	// predicts.
	paceBound = 4.0
)

func (p pace) note(id peer.ID, predicted, actual time.Duration) {
	if predicted < time.Millisecond {
		return
	}
	ratio := min(max(float64(actual)/float64(predicted), 1/paceBound), paceBound)
	p[id] = (1-paceWeight)*p.of(id) + paceWeight*ratio
}

func (p pace) of(id peer.ID) float64 { return cmp.Or(p[id], 1) }
