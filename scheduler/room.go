package scheduler

import (
	"time"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/worker"
)

// A node's room is the number of further tasks that it would accept from a job: one for each free slot,
// plus the short tasks that it queues in advance (see worker.Capacity). The coordinator predicts the
// room from the tasks that it has already given to the node. It uses the prediction to skip full nodes
// and to size its offers. The prediction ignores other jobs, so a node may still refuse an offer.

// roomRule predicts the room that nodes have for the tasks of one stage.
type roomRule struct {
	claims   *claimTracker // the tasks of this job that each node holds
	estimate time.Duration // the expected run time of a task, or 0 if unknown; see roomUnit
	cores    int           // the slots that each task takes
	script   bool          // the tasks are scripts
	reserves bool          // a task needs several cores, or reserves memory, GPUs or named resources
}

func (sel *selector) roomRule(stage int) roomRule {
	m := sel.plan.Manifest
	needs := NeedsOf(m, stage)
	return roomRule{
		claims: sel.claims, estimate: sel.roomUnit(stage), cores: max(1, needs.Cores), script: needs.Script,
		reserves: needs.Cores > 1 || m.Require.Reserves(),
	}
}

// roomUnit returns the run time per task with which a node's room for a stage is computed. That is
// normally the mean run time of the stage's finished tasks, or 0 if none has finished.
//
// The exception is a stage that concatenates the results of short tasks: it uses the mean of the short
// tasks. For example, a nearby node with 4 slots holds up to 204 map tasks of 2 ms, but only 5 tasks of
// unknown length. Measured by its own run time, the first concatenating task would not fit until that
// node's queue was almost empty, and would block the job's other offers.
func (sel *selector) roomUnit(stage int) time.Duration {
	if data := DataStage(sel.plan.Manifest); stage > data {
		if short := sel.took[data].Mean(); 0 < short && short <= worker.ShortTask {
			return short
		}
	}
	return sel.took[stage].Mean()
}

// room returns how many more tasks a node is expected to accept. It returns 0 until half of the node's
// queue is free, so that each offer carries many tasks. For example, a nearby node with 4 slots holds
// 12 tasks of 50 ms: 4 that run and 8 that are queued. Its room is 0 while it holds 9 or more, and 4
// when it holds 8.
//
// For scripts, the room is always one more than the node can run at once, whatever the node holds. For
// example, it is 5 for scripts of 2 cores on a node with 8 slots. A node that is full with this job's
// scripts is thus still asked, and keeps the job on its waitlist.
func (r roomRule) room(n *Node) int {
	slots := max(1, n.Slots)
	if r.script {
		return slots/r.cores + 1
	}
	capacity := max(1, worker.Capacity(slots, r.estimate, significantTrip(n.Trip))/r.cores)
	room := capacity - r.claims.on(n.ID)
	if queueLength := capacity - slots/r.cores; queueLength > 1 && room < (queueLength+1)/2 {
		return 0
	}
	return max(0, room)
}

// needsTicket reports whether a node must get offers even while it has no room. A full node answers an
// offer with a ticket, which is a place on its waitlist.
//
// The job needs a ticket if its tasks are too long to be queued in advance. For example, a node that
// runs 4 one-minute tasks on 4 slots queues no fifth. Without a ticket, each slot that became free
// would go to another job. A job with tasks of 50 ms needs no ticket, because its next tasks are
// already in the node's queue.
func (r roomRule) needsTicket(n *Node) bool {
	return worker.Capacity(1, r.estimate, significantTrip(n.Trip)) == 1
}

// window returns how many ready tasks of a stage the coordinator should list, to choose its next offer
// from them. Listing takes time, and at most ticks of a large job all nodes are full. The window is
// therefore as small as the stage allows:
//   - If no node has room, the window is 1.
//   - If the tasks are interchangeable, the window is the total room of the nodes that are not backing
//     off, up to protocol.MaxOfferBatch. For example, two nodes with room for 4 and 6 tasks give a
//     window of 10.
//   - Otherwise the window is protocol.MaxOfferBatch, because the task that suits a node may be
//     anywhere in the list. For example, a node should get the tasks whose input it stores.
//
// Scripts, and tasks that need more than a slot, get the full window if any live node has room, even a
// node that is backing off. Nodes set resources aside for such tasks, one node for each waiting task,
// so the coordinator must see how many tasks wait.
func (sel *selector) window(now time.Time, stage int) int {
	rule, live := sel.roomRule(stage), sel.cluster.live
	if rule.script || rule.reserves {
		for i := range live {
			if rule.room(&live[i]) > 0 {
				return protocol.MaxOfferBatch
			}
		}
		return 1
	}

	room, interchangeable := 0, sel.areInterchangeable(stage)
	for _, id := range sel.backoffs.openNodes(now, live) {
		if n := findSorted(live, id); n != nil {
			room += rule.room(n)
		}
		if room >= protocol.MaxOfferBatch || room > 0 && !interchangeable {
			return protocol.MaxOfferBatch
		}
	}
	return max(1, room)
}

// areInterchangeable reports whether the tasks of a stage all become ready together and suit the same
// nodes, so that it does not matter which of them is offered next. That is true of a first stage whose
// splits have no known holders. It is false, for example, of a reduce stage, whose tasks wait for other
// tasks, and of a job with --verify, whose tasks must not run twice on one node.
func (sel *selector) areInterchangeable(stage int) bool {
	m := sel.plan.Manifest
	isRestricted := m.Policy.Once || m.Policy.Verifies() || m.Policy.AtOnce > 0
	prefersHolders := len(sel.router.locality.splits[stage]) > 0
	return m.Stages[stage].IsSource() && !isRestricted && !prefersHolders
}

// waiting returns how many tasks of a stage wait for a node, up to protocol.MaxOfferBatch. The argument
// holds the tasks that the coordinator has listed for its next offer, and must not be empty.
//
// For interchangeable tasks, window cuts that list short, so waiting computes the number. For example,
// of 1,000 tasks with 600 done, 100 claimed and 20 in open offers, 280 wait, even if only 10 were
// listed. For other tasks, waiting returns the length of the list.
func (sel *selector) waiting(listed []protocol.Key) int {
	stage := listed[0].Stage
	if !sel.areInterchangeable(stage) {
		return len(listed)
	}
	free := sel.plan.Manifest.Stages[stage].Tasks - sel.plan.done[stage] - len(sel.claims.primary.of)
	for _, o := range sel.offers.open {
		free -= len(o.keys)
	}
	return max(len(listed), min(free, protocol.MaxOfferBatch))
}
