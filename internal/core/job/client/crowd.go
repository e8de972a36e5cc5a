package client

import (
	"context"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// restPerWaiter spaces the polls of jobs that have not started, so that any number of waiters on a node poll about
	// 500 times a second together.
	restPerWaiter = 2 * time.Millisecond
	// restsPerQuery is how many such rests pass before a waiter that follows its own node's view asks other nodes.
	restsPerQuery = 10
	// maxPolls bounds the polls in progress. It leaves most of the RPCs that a peer serves at once to the jobs themselves.
	maxPolls = 64
)

// crowd keeps a node's waiters from starving the jobs that they wait for. A program may have a goroutine wait for each of
// 20,000 calls.
type crowd struct {
	waiters atomic.Int64
	polls   *semaphore.Weighted
}

// join counts a waiter until leave is called.
func (c *crowd) join() (leave func()) {
	c.waiters.Add(1)
	return func() { c.waiters.Add(-1) }
}

// rest returns the mean time between two polls of a job that has not started, or 0 while there are few waiters.
func (c *crowd) rest() time.Duration {
	if rest := time.Duration(c.waiters.Load()) * restPerWaiter; rest > maxPoll {
		return rest
	}
	return 0
}

// poll calls f when there is room for another poll.
func (c *crowd) poll(ctx context.Context, f func() error) error {
	if err := c.polls.Acquire(ctx, 1); err != nil {
		return err
	}
	defer c.polls.Release(1)
	return f()
}

// restInCrowd waits until the next poll if the node has many waiters and the job has not started, and reports whether
// it has. A node that coordinates the job is told of its result, so there the rest delays nothing.
func (t *Tracker) restInCrowd(ctx context.Context) bool {
	rest := t.client.crowd.rest()
	if rest == 0 || t.State.State != protocol.StatePending {
		return false
	}
	rest = rest/2 + rand.N(rest) // so that waiters which began together do not poll together

	local := &t.State
	if !t.isLocal {
		local = t.client.coordinated(ctx, t.job)
	}
	switch {
	case local == nil:
		lifetime.Sleep(ctx, rest)
	case local.State == protocol.StatePending:
		t.client.local.AwaitMilestone(ctx, t.job, true, rest)
	default:
		return false
	}
	return true
}
