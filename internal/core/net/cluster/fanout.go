package cluster

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
)

// Timeouts of queries that go to several nodes. They are short because a node that hangs must not
// delay the caller: other nodes have the same information.
const (
	// StragglerWait is how long to wait for more responses after the first useful one.
	StragglerWait = 300 * time.Millisecond
	// BroadcastWait bounds a query to all members or all regions.
	BroadcastWait = 1300 * time.Millisecond
	// contactWait is how long one contact peer of a region may take before the next is asked.
	contactWait = 700 * time.Millisecond
)

// AskAll sends an RPC to several nodes in parallel. It returns all responses, or those that arrive
// within StragglerWait of the first useful one.
func AskAll[Q protocol.Question, A protocol.Answer](
	ctx context.Context, c *Cluster, to []peer.ID, call protocol.Call[Q, A], q *Q, wait time.Duration, useful func(*A) bool,
) []*A {
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	responses := make(chan *A, len(to))
	for _, id := range to {
		c.cfg.Group.Go(func() {
			a, err := rpc.Ask(ctx, c.Wire, id, call, q, wait)
			if err != nil {
				a = nil
			}
			responses <- a
		})
	}
	var answers []*A
	var deadline <-chan time.Time
	for range to {
		select {
		case a := <-responses:
			if a == nil {
				continue
			}
			answers = append(answers, a)
			if deadline == nil && useful(a) {
				deadline = time.After(StragglerWait)
			}
		case <-deadline:
			return answers
		}
	}
	return answers
}

// AskRegions sends an RPC to every other region in parallel and returns the responses by region.
func AskRegions[Q protocol.Question, A protocol.Answer](ctx context.Context, c *Cluster, call protocol.Call[Q, A], q *Q) map[string]*A {
	var mu sync.Mutex
	out := map[string]*A{}
	var wg sync.WaitGroup
	for region, contacts := range c.RegionContacts() {
		wg.Go(func() {
			if a, err := AskAny(ctx, c, contacts, call, q, BroadcastWait); err == nil {
				mu.Lock()
				defer mu.Unlock()
				out[region] = a
			}
		})
	}
	wg.Wait()
	return out
}

// AskAny asks the contact peers of a region in turn until one responds or the wait is over.
func AskAny[Q protocol.Question, A protocol.Answer](
	ctx context.Context, c *Cluster, contacts []peer.ID, call protocol.Call[Q, A], q *Q, wait time.Duration,
) (*A, error) {
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	err := errors.New("the region has no contact peer")
	for i, id := range contacts {
		timeout := min(wait, contactWait)
		if i == len(contacts)-1 {
			timeout = wait
		}
		var a *A
		if a, err = rpc.Ask(ctx, c.Wire, id, call, q, timeout); err == nil || ctx.Err() != nil {
			return a, err
		}
	}
	return nil, err
}
