package engine

import (
	"github.com/meshnode/meshnode/storage"
)

// scratchOf returns the place for the shuffles of a job's local tasks. It returns nil if they must
// be stored: a memo outlives its job, and a task that runs only once cannot be recomputed.
func (sr *spanRunner) scratchOf(j *job) *storage.Scratch {
	policy := j.plan.Manifest.Policy
	mustStore := policy.Memo || policy.Once
	if j.scratch == nil && !j.ended && !mustStore {
		j.scratch = sr.Store.Scratch()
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
