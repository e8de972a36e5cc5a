package engine

import (
	"context"
	"time"

	"github.com/meshnode/meshnode/internal/core/job/backlog"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// WaitingCalls counts the waiting tasks of Go functions in the jobs that this node leads. Each job has one leader, so
// the counts of all nodes add up to those of the region.
func (e *Engine) WaitingCalls(ctx context.Context) backlog.Census {
	census := backlog.Census{}
	e.loop.Do(ctx, func(now time.Time) {
		census = e.loop.parking.Census()
		for _, j := range e.loop.open.byID {
			if j.place != nil && j.place.Func != "" && j.coordinator.Acting() {
				j.countWaiting(now, census.Of(j.place.Func))
			}
		}
	})
	return census
}

func (j *job) countWaiting(now time.Time, w *backlog.Waiting) {
	calls := max(0, j.unfinishedCalls()-j.coordinator.State(now).Running)
	need, _ := j.coordinator.Parking().Need(now)
	since := time.UnixMicro(j.place.Since)
	if due := j.plan.NotBefore(protocol.Key{}); due.After(since) && j.plan.Manifest.Stages[0].Tasks == 1 {
		since = due
	}
	w.Add(calls, need != scheduler.NeedsChange, since)
}

// unfinishedCalls implements backlog.Place.Calls.
func (j *job) unfinishedCalls() int {
	if j.place.Func == "" {
		return 0
	}
	return j.plan.Manifest.Stages[0].Tasks - j.plan.StageDone(0)
}

// RunningFuncs returns the number of Go functions that answer the calls of maps and pools on this node.
func (e *Engine) RunningFuncs(ctx context.Context) (n int) {
	e.loop.Do(ctx, func(time.Time) { n = e.loop.worker.RunningFuncs() })
	return n
}
