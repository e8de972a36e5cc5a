package scheduler

import (
	"time"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/worker"
)

// roomRule predicts how many tasks of one stage the nodes will take.
type roomRule struct {
	claims   *claimTracker
	estimate time.Duration // see roomUnit
	cores    int           // of each task
	script   bool
	reserves bool // a task needs more than a slot
}

func (sel *selector) roomRule(stage int) roomRule {
	m := sel.plan.Manifest
	needs := NeedsOf(m, stage)
	return roomRule{
		claims: sel.claims, estimate: sel.roomUnit(stage), cores: max(1, needs.Cores), script: needs.Script,
		reserves: needs.Cores > 1 || m.Require.Reserves(),
	}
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

// room returns how many more tasks a node is expected to take. It returns 0 until half of the node's queue has been
// served, so that each message carries many tasks.
func (r roomRule) room(n *Node) int {
	slots := max(1, n.Slots)
	if r.script { // even a node that is full with this job must keep its place
		return slots/r.cores + 1
	}
	most := max(1, worker.Capacity(slots, r.estimate, significantTrip(n.Trip))/r.cores)
	room := most - r.claims.on(n.ID)
	if waiting := most - slots/r.cores; waiting > 1 && room < (waiting+1)/2 {
		return 0
	}
	return max(0, room)
}

// keepsPlace reports whether a node that is full with the job's tasks must still be asked, for a ticket. That is so if
// it queues none in advance, because each slot that becomes free would go to another job.
func (r roomRule) keepsPlace(n *Node) bool {
	return worker.Capacity(1, r.estimate, significantTrip(n.Trip)) == 1
}

// window returns how many ready tasks of a stage are worth listing for the next offer. If any will do, that is as many as
// the nodes that can be asked have room for. At most ticks of a large job, they are all full.
func (sel *selector) window(now time.Time, stage int) int {
	rule, live := sel.roomRule(stage), sel.cluster.live
	if rule.script || rule.reserves { // as many nodes hold room as tasks wait
		for i := range live {
			if rule.room(&live[i]) > 0 {
				return protocol.MaxOfferBatch
			}
		}
		return 1
	}

	room, anyWillDo := 0, sel.areAlike(stage)
	for _, id := range sel.backoffs.openNodes(now, live) {
		if n := findSorted(live, id); n != nil {
			room += rule.room(n)
		}
		if room >= protocol.MaxOfferBatch || room > 0 && !anyWillDo {
			return protocol.MaxOfferBatch
		}
	}
	return max(1, room)
}

// areAlike reports whether the tasks of a stage all become ready together, and suit the same nodes.
func (sel *selector) areAlike(stage int) bool {
	m := sel.plan.Manifest
	isRestricted := m.Policy.Once || m.Policy.Verifies() || m.Policy.AtOnce > 0
	isPlaced := len(sel.router.locality.splits[stage]) > 0
	return m.Stages[stage].IsSource() && !isRestricted && !isPlaced
}

// waiting returns the number of free tasks of a stage, up to a full window, given those that were listed.
func (sel *selector) waiting(listed []protocol.Key) int {
	stage := listed[0].Stage
	if !sel.areAlike(stage) {
		return len(listed)
	}
	free := sel.plan.Manifest.Stages[stage].Tasks - sel.plan.done[stage] - len(sel.claims.primary.of)
	for _, o := range sel.offers.open {
		free -= len(o.keys)
	}
	return max(len(listed), min(free, protocol.MaxOfferBatch))
}
