package scheduler

import (
	"fmt"
	"slices"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

// Two kinds of failures concern only scripts and commands, and never count against a task.
//
// A script that has failed and may be tried again goes back to its coordinator, which prefers another node
// for it: the first may lack a program. A task that a user has withdrawn is stopped and not offered again.
// The job then ends without a result, once its other tasks have finished.

// stopEvery is how often the holder of a withdrawn task is told to stop it.
const stopEvery = time.Second

func triesAgain(run *protocol.Failure) bool {
	return run.Kind == protocol.FailHost && run.Code == protocol.TryAgain
}

// attempts returns how often script k has failed, and whether it may come back after its next failure. If
// not, its worker makes the remaining attempts. That is so if it is the only node, and before the ledger
// could overflow and forget the count.
func (a *assigner) attempts(k protocol.Key) (failed int, mayMove bool) {
	if !a.plan.traits.Scripts || a.plan.Manifest.Policy.Tries < 2 {
		return 0, false
	}
	for _, f := range a.plan.Ledger.Failures(k) {
		if triesAgain(f.Run) {
			failed++
		}
	}
	return min(failed, protocol.MaxRetries), a.plan.Ledger.facts.failed < maxFailures/2 && len(a.cluster.capable(k.Stage)) > 1
}

// withdrawn reports whether a user has canceled task k before it had a result.
func (p *Plan) withdrawn(k protocol.Key) bool {
	return slices.ContainsFunc(p.Ledger.facts.runs[k], func(s statement) bool { return s.open.Run.IsWithdrawal() }) && !p.available(k)
}

// stopWithdrawn stops the withdrawn tasks that still run. It also counts all withdrawn tasks.
func (j *judge) stopWithdrawn(now time.Time) (out []Effect, withdrawn int) {
	stage := DataStage(j.plan.Manifest)
	for _, k := range j.plan.Ledger.facts.failedTasks() {
		if k.Stage != stage || !j.plan.withdrawn(k) {
			continue
		}
		withdrawn++
		out = append(out, j.claims.stop(now, k)...)
	}
	return out, withdrawn
}

// endWithdrawn stops the withdrawn tasks that still run, and ends the job if no others remain.
func (j *judge) endWithdrawn(now time.Time) []Effect {
	out, withdrawn := j.stopWithdrawn(now)
	if withdrawn == 0 || len(out) > 0 || !j.claims.nothingLeft() {
		return out
	}
	tasks := j.plan.Manifest.Stages[DataStage(j.plan.Manifest)].Tasks
	return j.plan.conclude(fmt.Sprintf("a user cancelled %d of its %d tasks, and the others have ended", withdrawn, tasks))
}
