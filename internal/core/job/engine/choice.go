package engine

import (
	"context"
	"time"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

// adoptEvery is the pause after a failure to read the chosen result of a job, and maxAdoptions bounds the attempts.
// They begin again when the job is next loaded.
const (
	adoptEvery   = 5 * time.Second
	maxAdoptions = 12
)

// followChoice makes the results of a job's tasks those of its chosen success, in the background.
func (l *loop) followChoice(j *job) {
	if _, isUnreached := j.plan.Successes().UnreachedChoice(); !isUnreached || j.isAdopting {
		return
	}
	j.isAdopting = true
	l.background(func(ctx context.Context) func(time.Time) {
		for range maxAdoptions {
			if (&loader{l.deps, l}).adoptChoice(ctx, j.plan.Job) == nil || !lifetime.Sleep(ctx, adoptEvery) {
				break
			}
		}
		return func(time.Time) { j.isAdopting = false }
	})
}

// adoptChoice is like followChoice, but tries once, and returns when it is done.
func (ld *loader) adoptChoice(ctx context.Context, id protocol.CID) error {
	var root protocol.CID
	var count int
	ld.withJob(ctx, id, func(_ time.Time, j *job) {
		if chosen, isUnreached := j.plan.Successes().UnreachedChoice(); isUnreached {
			root = chosen
			count = j.plan.Manifest.Stages[scheduler.DataStage(j.plan.Manifest)].Tasks
		}
	})
	if !root.Defined() {
		return nil
	}

	parts, err := storage.Parts(ctx, ld.Replicas.Reader(ctx, root), root, count)
	if err != nil {
		return err
	}
	results := make([]protocol.CID, len(parts))
	for i, part := range parts {
		results[i] = part.CID
	}
	ld.withJob(ctx, id, func(now time.Time, j *job) {
		j.plan.Successes().Adopt(root, results)
		ld.loop.uphold(now, j)
	})
	return nil
}
