package scheduler

import (
	"fmt"
	"slices"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

// A task that a user has withdrawn is stopped and not offered again. The job then ends without a result, once its
// other tasks have finished.

// stopEvery is how often the holder of a withdrawn task is told to stop it.
const stopEvery = time.Second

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
