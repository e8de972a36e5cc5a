package scheduler

import (
	"fmt"
	"time"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/timing"
)

// An input that no live node can provide does not fail the task, nor the job while the input may
// still return: its holders may be on the other side of a partition. Inputs that can be recomputed
// are. For the others, the task is retried with backoff and the job reports what it is waiting for.
// Only the job's deadline ends the wait.
const (
	// The delay after a task fails to read an input starts at minInputBackoff and doubles up to
	// maxInputBackoff.
	minInputBackoff = 250 * time.Millisecond
	maxInputBackoff = 10 * time.Second
)

// inputBackoff is the retry state of a task that could not read an input.
type inputBackoff struct {
	times int
	until time.Time
	lost  protocol.CID
}

// retries holds the timing of the next runs of failed tasks. The failures themselves are in the ledger.
//
// Invariants:
//   - A task that cannot read an input is delayed by at most maxInputBackoff, and never given up.
//   - Failures to read an input lead to at most one Check for each task and tick.
type retries struct {
	plan    *Plan
	cluster *cluster

	failedAt  map[protocol.Key]time.Time    // the last failure of each task
	inputs    map[protocol.Key]inputBackoff // tasks that could not read an input
	unchecked map[protocol.Key]bool         // such failures that checkInputs has not seen yet
}

func newRetries(plan *Plan, cluster *cluster) *retries {
	return &retries{
		plan: plan, cluster: cluster,
		failedAt:  map[protocol.Key]time.Time{},
		inputs:    map[protocol.Key]inputBackoff{},
		unchecked: map[protocol.Key]bool{},
	}
}

// failed records a failed run.
func (r *retries) failed(now time.Time, run *protocol.Failure) {
	r.failedAt[run.Task] = now
	if run.Kind != protocol.FailInput {
		return
	}
	times := r.inputs[run.Task].times
	wait := timing.Backoff(minInputBackoff, times, maxInputBackoff)
	r.inputs[run.Task] = inputBackoff{times: times + 1, until: now.Add(wait), lost: run.Lost}
	r.unchecked[run.Task] = true
}

// delayed reports whether task k must not be retried yet.
func (r *retries) delayed(now time.Time, k protocol.Key) bool { return r.inputs[k].until.After(now) }

// nodeJoined ends all delays, because the new node may have a missing input.
func (r *retries) nodeJoined() { clear(r.inputs) }

// missingInput describes an input that was unavailable at least twice, or returns "".
func (r *retries) missingInput() string {
	for _, k := range sortedKeys(r.inputs) {
		b := r.inputs[k]
		if r.plan.isDone(k) {
			delete(r.inputs, k)
		} else if b.times > 1 {
			return fmt.Sprintf("task %s of stage %q cannot read %s: none of the %d live nodes has a complete copy; "+
				"the task is being retried, and the job continues when a node that holds it returns",
				k, r.plan.Manifest.Stages[k.Stage].Name, b.lost, len(r.cluster.live))
		}
	}
	return ""
}

// checkInputs asks which inputs are lost, for each needed task that has failed to read one since
// the last call.
func (r *retries) checkInputs() []Effect {
	var out []Effect
	for _, k := range sortedKeys(r.unchecked) {
		if deps := r.plan.dependencies(k); len(deps) > 0 && r.plan.needed(k) {
			out = append(out, Check{Job: r.plan.Job, Task: k, Deps: deps})
		}
	}
	clear(r.unchecked)
	return out
}

// maxMemoryRetries bounds the runs of a task that end for lack of memory. Each one doubles the
// reservation, so only nodes that disagree about the largest node can reach it.
const maxMemoryRetries = 16

// retryMemory returns the bytes that task k must reserve because of its failed runs, or 0.
func (p *Plan) retryMemory(k protocol.Key) int64 {
	most := int64(0)
	for _, f := range p.Ledger.Failures(k) {
		most = max(most, f.Run.Memory)
	}
	return most
}
