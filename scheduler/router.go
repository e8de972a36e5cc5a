package scheduler

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/lists"
)

// router knows where the data of the job's tasks is, and what it costs to run them elsewhere.
//
// Invariants:
//   - Its figures are estimates. They decide where and when a task runs, never its result.
//   - traffic.anyMoved is set when a task moves away from its data, and cleared when a review finds no
//     such primary run.
type router struct {
	plan     *Plan
	self     peer.ID
	took     runTimes
	cluster  *cluster
	backoffs *nodeBackoffs
	claims   *claimTracker
	space    *spaceWait

	sources  []peer.ID // the nodes that hold all inputs of the first stage
	locality locality
	traffic  traffic
}

func (rt *router) setSources(ids []peer.ID) { rt.sources = lists.First(maxHolders, ids) }

func (rt *router) setSplits(splits Splits) { rt.locality.reset(splits, rt.plan) }

// split returns what is known of the split of source task k.
func (rt *router) split(k protocol.Key) Split {
	return rt.locality.splitOr(k, Split{int64(rt.plan.splitSize()), rt.sources})
}

// maxNearInputs bounds the inputs of a task that are considered for locality.
const maxNearInputs = 8

// near returns the nodes that hold inputs of task k, those with the most data first.
func (rt *router) near(k protocol.Key) []peer.ID {
	deps := rt.plan.dependencies(k)
	if rt.plan.Manifest.Stages[k.Stage].IsSource() && len(deps) == 0 {
		return rt.split(k).Holders
	}
	holds := map[peer.ID]int64{}
	for _, dep := range lists.First(maxNearInputs, deps) {
		_, size := rt.plan.Result(dep)
		for _, id := range rt.plan.Holders(dep, nil) {
			holds[id] += 1 + size
		}
	}
	return slices.SortedFunc(maps.Keys(holds), func(a, b peer.ID) int { return cmp.Or(cmp.Compare(holds[b], holds[a]), cmp.Compare(a, b)) })
}

// finished records a receipt whose claim has not been dropped yet.
func (rt *router) finished(now time.Time, r *protocol.Receipt) {
	c := rt.claims.primary.of[r.Task]
	rt.locality.count(r.Task, false)
	rt.traffic.stages[r.Task.Stage].input += float64(rt.split(r.Task).Bytes)
	rt.traffic.finished(now, r, c.moved && c.by == r.Worker)
}

// relativeSize returns how many times as large the split of task k is as the mean of the finished ones, or 1 if it is
// no larger.
func (rt *router) relativeSize(k protocol.Key) float64 {
	finished := rt.traffic.stages[k.Stage].input
	if finished == 0 {
		return 1
	}
	return max(1, float64(rt.split(k).Bytes)*float64(rt.took[k.Stage].N)/finished)
}

// noteMove records that a task has left its data.
func (rt *router) noteMove() { rt.traffic.anyMoved = true }

// cancelTransfers records that the link to a node is free again.
func (rt *router) cancelTransfers(now time.Time, id peer.ID) { rt.traffic.busy[id] = now }

// movesToReview returns the tasks that run away from their data and may have a backup run. It returns
// them at most every reviewEvery.
func (rt *router) movesToReview(now time.Time) []protocol.Key {
	if !rt.traffic.anyMoved || now.Sub(rt.traffic.reviewed) < reviewEvery {
		return nil
	}
	moved := rt.claims.primary.matching(anyNode, func(k protocol.Key, c claim) bool {
		return c.moved && allowsBackups(rt.plan.Manifest, k.Stage)
	})
	rt.traffic.reviewed = now
	rt.traffic.anyMoved = len(moved) > 0
	return moved
}
