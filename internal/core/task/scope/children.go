package scope

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/meshnode/meshnode/protocol"
)

// ErrCanceled is the cause with which a run's context ends if a user has canceled its job or its map. With any other
// cause, such as a timeout or the stop of a node, the run may be repeated, and the jobs that it has submitted go on.
var ErrCanceled = fmt.Errorf("a user has canceled the work: %w", context.Canceled)

// IsCanceled reports whether the work that was asked for with ctx is no longer wanted. Inside a function, only the
// cancellation of its run shows that. Elsewhere, the caller must have canceled ctx without giving another cause.
func IsCanceled(ctx context.Context) bool {
	if Of(ctx).Depth > 0 {
		return errors.Is(context.Cause(ctx), ErrCanceled)
	}
	return errors.Is(context.Cause(ctx), context.Canceled)
}

// children collects the jobs of one run. If the run has a job above it, their manifests name that too, which covers the
// runs that are lost or have ended before a cancellation.
type children struct {
	mu         sync.Mutex
	jobs       []protocol.CID
	cancel     func([]protocol.CID)
	hasEnded   bool
	isCanceled bool
}

// AddChild records a job that was submitted with ctx. If the run of the function that received ctx ends with ErrCanceled,
// cancel gets that job, together with the others. It must not block, and must be equivalent for all jobs of one run.
func AddChild(ctx context.Context, job protocol.CID, cancel func([]protocol.CID)) {
	c := Of(ctx).children
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.jobs = append(c.jobs, job)
	c.cancel = cancel
	if c.hasEnded { // a goroutine has outlived the function
		c.release()
	}
}

func (c *children) end(isCanceled bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.hasEnded = true
	c.isCanceled = isCanceled
	c.release()
}

func (c *children) release() {
	if c.isCanceled && len(c.jobs) > 0 {
		c.cancel(c.jobs)
	}
	c.jobs = nil
}
