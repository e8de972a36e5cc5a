package engine

import (
	"context"
	"slices"

	"github.com/meshnode/meshnode/internal/core/job/ledger"
	"github.com/meshnode/meshnode/protocol"
)

// needsTicks reports whether any open job is awake, or has a task on this node.
func (l *loop) needsTicks() bool {
	for _, j := range l.open.byID {
		if !j.coordinator.Dormant() {
			return true
		}
	}
	running, queued := l.worker.Load()
	return len(l.open.byID) > 0 && running+queued > 0
}

// pruneDisk deletes the records of a schedule's dropped runs, if the ledger has just learned of some.
func (l *loop) pruneDisk(j *job, added ledger.Batch) {
	drops := func(f ledger.Fact) bool { return f.Body.Kind == protocol.Pruned }
	if len(j.unwritten) > 0 || !slices.ContainsFunc(added.Facts, drops) {
		return
	}
	id, past := j.plan.Job, j.plan.Ledger.Past()
	l.Group.Run(func(ctx context.Context) {
		if err := l.Ledgers.Prune(ctx, id, past); err != nil && ctx.Err() == nil {
			l.Logger.Warn("failed to delete the records of old runs; retrying after the next run", "job", id, "error", err)
		}
	})
}
