package engine

import (
	"context"
	"time"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

// persistAfter is the age from which a job's costly shuffles are stored. A younger job loses little
// if this node restarts.
const persistAfter = 10 * time.Second

// scratchOf returns the place for the shuffles of a job's local tasks. It returns nil if they must
// be stored: a memo outlives its job, and a task that runs only once cannot be recomputed.
func (l *loop) scratchOf(j *job) *storage.Scratch {
	policy := j.plan.Manifest.Policy
	mustStore := policy.Memo || policy.Once
	if j.scratch == nil && !j.ended && !mustStore {
		j.scratch = l.Store.Scratch()
	}
	return j.scratch
}

// freeScratch frees the shuffles of a job that runs no more tasks.
func (l *loop) freeScratch(j *job) {
	if j != nil && j.scratch != nil {
		l.Group.Go(j.scratch.Release)
		j.scratch = nil
	}
}

// persist stores a shuffle that is worth a second copy, so that it also survives a restart.
func (x *executor) persist(ctx context.Context, o *outcome) {
	r, m := &o.receipt, o.manifest
	if m.Stages[r.Task.Stage].Partitions == 0 || x.Cluster.Clock.Now().Sub(m.Created) < persistAfter ||
		scheduler.IntermediateCopies(r.Size, r.Took) < protocol.IntermediateCopies {
		return
	}
	if space := x.Store.Space(); space.Free-r.Size < space.Capacity/2 { // no other node could make the job shed it
		return
	}
	if err := x.Replicas.FetchCopy(ctx, protocol.SpaceCache, r.Result); err != nil { // it finds every block on this node
		x.Logger.Debug("failed to store a shuffle", "job", r.Job, "task", r.Task, "error", err)
	}
}
