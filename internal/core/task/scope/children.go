package scope

import (
	"context"
	"sync"

	"github.com/meshnode/meshnode/protocol"
)

// Orphans are the jobs that a run has submitted, and has left behind without succeeding.
type Orphans struct {
	Jobs []protocol.CID
	// Parent is the job of a run that has failed, and that may run again. It is undefined if the run was canceled.
	Parent protocol.CID
}

// children collects the jobs of one run.
type children struct {
	mu      sync.Mutex
	jobs    []protocol.CID
	adopt   func(Orphans)
	ended   bool
	outcome *Orphans // without Jobs; nil unless the run has ended badly
}

// AddChild records a job that was submitted with ctx. If the function that received ctx fails or is canceled, adopt
// gets that job, together with the others. It must not block, and must be equivalent for all jobs of one run.
func AddChild(ctx context.Context, job protocol.CID, adopt func(Orphans)) {
	c := Of(ctx).children
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.jobs = append(c.jobs, job)
	c.adopt = adopt
	if c.ended { // a goroutine has outlived the function
		c.release()
	}
}

func (c *children) end(outcome *Orphans) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ended = true
	c.outcome = outcome
	c.release()
}

func (c *children) release() {
	if c.outcome != nil && len(c.jobs) > 0 {
		c.adopt(Orphans{Jobs: c.jobs, Parent: c.outcome.Parent})
	}
	c.jobs = nil
}
