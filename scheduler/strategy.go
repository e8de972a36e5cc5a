package scheduler

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/lists"
	"github.com/meshnode/meshnode/scheduler/internal/member"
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
// nodes on which the task has failed only after no other was available for a while. The capable
// nodes must be sorted by ID.
func (sel *selector) candidates(now time.Time, k protocol.Key, capable []Node) []Node {
	ruling := sel.retries.rule(k)
	failed := ruling.Tried
	capable = member.WithMemory(sel.retries.admitted(now, k, capable), ruling.Memory)
	open := sel.askable(now, k.Stage, capable)
	if slices.ContainsFunc(open, func(n Node) bool { return !failed[n.ID] }) {
		open = slices.DeleteFunc(open, func(n Node) bool { return failed[n.ID] })
	}
	if len(open) > 0 && len(failed) == 0 {
		g := sel.router.surveyFor(now, k, open, capable)
		open = slices.DeleteFunc(open, func(n Node) bool { return !g.admits(n.ID) })
	}
	if home := sel.runLocally(k, open); home != nil {
		return home
	}
	sel.sortByLoad(open)
	switch sel.plan.Manifest.Policy.Strategy {
	case protocol.AtRandom:
		sel.rng.Shuffle(len(open), func(i, j int) { open[i], open[j] = open[j], open[i] })
	case protocol.ByResource:
		slices.SortStableFunc(open, func(a, b Node) int {
			return cmp.Compare(b.Has.Cores-sel.loadOf(&b), a.Has.Cores-sel.loadOf(&a))
		})
	case protocol.ByLocality:
		open = nearFirst(open, sel.router.near(k), protocol.OfferFanout)
	default:
		open = nearFirst(open, sel.router.near(k), protocol.OfferFanout/2)
	}
	return lists.First(protocol.OfferFanout, sel.stationaryFirst(open))
}

// loadOf returns a node's load according to its report or to the job's claims, whichever is higher.
func (sel *selector) loadOf(n *Node) int { return max(n.Load, sel.claims.on(n.ID)) }

// stationaryFirst moves the portable nodes to the end that would leave the job's scripts to one of the others,
// going by their reported loads.
func (sel *selector) stationaryFirst(nodes []Node) []Node {
	if len(sel.cluster.portables) == 0 {
		return nodes
	}
	withRoom := slices.DeleteFunc(slices.Clone(nodes), func(n Node) bool { return sel.loadOf(&n) >= n.Slots })
	slices.SortStableFunc(nodes, func(a, b Node) int {
		return lists.TrueFirst(!sel.plan.prefersStationary(a, withRoom), !sel.plan.prefersStationary(b, withRoom))
	})
	return nodes
}

// askable returns those of some nodes that can be sent an offer now, and are expected to have room or to keep the job's
// place. The nodes must be sorted by ID.
func (sel *selector) askable(now time.Time, stage int, nodes []Node) (askable []Node) {
	open := sel.backoffs.openNodes(now, sel.cluster.live)
	if len(open) == 0 {
		return nil
	}

	asked, rule := sel.offers.awaited(), sel.roomRule(stage)
	for _, id := range open {
		n := findSorted(nodes, id)
		if n == nil || asked[id] || sel.space.bars(id) {
			continue
		}
		if rule.room(n) > 0 || rule.needsTicket(n) {
			askable = append(askable, *n)
		}
	}
	return askable
}

// distantTrip is a round-trip time that exceeds the run time of a tiny task.
const distantTrip = 10 * time.Millisecond

// runLocally returns just this node if it is idle, the others are distant, and the task is typical
// of a tiny job: a concatenation, or a stage's only task with its input here. Using another node
// would cost one round trip for the offer and another for the result.
func (sel *selector) runLocally(k protocol.Key, open []Node) []Node {
	stage, strategy := &sel.plan.Manifest.Stages[k.Stage], sel.plan.Manifest.Policy.WithDefaults().Strategy
	i := slices.IndexFunc(open, func(n Node) bool { return n.ID == sel.self })
	idleHere := i >= 0 && open[i].Load+sel.claims.on(sel.self) <= 0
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
	if len(near) == 0 {
		return nodes
	}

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
func (sel *selector) sortByLoad(nodes []Node) {
	score := make([]float64, len(nodes))
	order := make([]int, len(nodes)) // nodes are too large to move while sorting
	for i := range nodes {
		n := &nodes[i]
		load := float64(sel.loadOf(n)) / float64(max(1, n.Slots))
		if n.ID == sel.backoffs.lastFree {
			load -= 0.5
		}
		score[i] = load + sel.rng.Float64()/2
		order[i] = i
	}
	slices.SortFunc(order, func(i, j int) int { return cmp.Or(cmp.Compare(score[i], score[j]), cmp.Compare(i, j)) })

	unsorted := slices.Clone(nodes)
	for to, from := range order {
		nodes[to] = unsorted[from]
	}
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
	room, rule := 0, sel.roomRule(keys[0].Stage)
	for i := range ask {
		room += rule.room(&ask[i])
	}
	n := max(1, min(len(keys), room, ceilDiv(sel.waiting(keys)*len(ask), len(sel.cluster.live))))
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
	return slices.ContainsFunc(sel.cluster.live, func(n Node) bool {
		takesWork := !n.NoWork && !n.Draining && !n.Paused
		return takesWork && sel.loadOf(&n) < n.Slots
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
