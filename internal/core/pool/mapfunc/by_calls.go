package mapfunc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/pool/calls"
	"github.com/meshnode/meshnode/internal/core/task/scope"
	"github.com/meshnode/meshnode/protocol"
)

// chunk is a part of a map that is sent together.
type chunk[In, Out any] struct {
	items   []In
	first   int   // the index of the first item in the map
	indexes []int // replaces first in a retry
	attempt Attempt
	outcome Outcome[Out]
}

func (c *chunk[In, Out]) index(i int) int {
	if c.indexes != nil {
		return c.indexes[i]
	}
	return c.first + i
}

// part returns the items that an outcome covers, as a chunk with that outcome.
func (c *chunk[In, Out]) part(o Outcome[Out]) *chunk[In, Out] {
	part := &chunk[In, Out]{items: c.items[o.First:][:o.N], first: c.first + o.First, attempt: c.attempt, outcome: o}
	if c.indexes != nil {
		part.indexes = c.indexes[o.First:][:o.N]
	}
	return part
}

// caller sends the chunks of one map, and collects those that have been answered.
type caller[In, Out any] struct {
	sender  Sender[In, Out]
	senders sync.WaitGroup
	changed chan struct{} // signaled when answered grows

	mu       sync.Mutex
	answered []*chunk[In, Out]
}

// byCalls ends every item, or returns the error that ends the map. That is errRefused if a node's function was not made
// by Adapt.
func (m *mapping[In, Out]) byCalls(ctx context.Context) error {
	client, err := m.connect(ctx)
	if err != nil {
		return err
	}
	c := &caller[In, Out]{sender: Sender[In, Out]{Client: client, Format: m.o.Format, Limit: m.o.Limit}, changed: make(chan struct{}, 1)}
	if scope.Of(ctx).Depth == 0 {
		c.sender.Remote = m.mesh.RemoteSlots()
	}
	sending, stopSending := context.WithCancel(ctx)
	defer c.senders.Wait()
	defer client.Close()
	defer stopSending()
	defer scope.Lend(ctx)()

	c.senders.Go(func() { c.sendAll(sending, m.items) })
	for m.done < len(m.items) {
		if !lifetime.Await(ctx, c.changed) {
			return m.explain(ctx, nil)
		}
		var errs error
		for _, answered := range c.take() { // all of them, so that none runs again in a job
			retry, err := m.settle(ctx, answered)
			errs = cmp.Or(errs, err)
			if retry != nil {
				c.senders.Go(func() { c.retry(sending, retry) })
			}
		}
		m.report(m.done)
		if errs != nil {
			return errs
		}
	}
	return nil
}

func (m *mapping[In, Out]) connect(ctx context.Context) (*calls.Client, error) {
	var refused error
	client, err := calls.Connect(func(to calls.Listener) (s *calls.Session, _ error) {
		s, refused = m.mesh.Open(ctx, api.CallSpec{Func: m.name, Reserve: m.o.Require}, to)
		return s, refused
	}, calls.ErrEnded)
	if refused == nil && err != nil {
		return nil, m.explain(ctx, err)
	}
	return client, refused
}

// explain returns the error of a map whose session has ended.
func (m *mapping[In, Out]) explain(ctx context.Context, why error) error {
	return fmt.Errorf("calling %q: %w", m.name, cmp.Or(ctx.Err(), m.mesh.Group.Err(), why))
}

// settle records the outcome of a chunk. It returns the items that get another attempt, or nil.
func (m *mapping[In, Out]) settle(ctx context.Context, c *chunk[In, Out]) (retry *chunk[In, Out], err error) {
	o := c.outcome
	lost, isLost := errors.AsType[*calls.LostError](o.Err)
	switch {
	case isLost:
		return nil, fmt.Errorf("%w: every node that got the batch starting at item %d was lost; %v", api.ErrJobFailed, c.index(0), lost)
	case errors.Is(o.Err, errReply):
		return nil, fmt.Errorf("%w: calling %q: %w", api.ErrJobFailed, m.name, o.Err)
	case o.Err != nil:
		return nil, m.explain(ctx, o.Err)
	}

	next := &chunk[In, Out]{attempt: Attempt{Failed: c.attempt.Failed + 1, Avoid: slices.Clone(c.attempt.Avoid)}}
	for i, v := range o.Values {
		if len(o.Failed) == 0 || o.Failed[0].Index != i {
			m.set(c.index(i), v)
			continue
		}
		failed := o.Failed[0]
		o.Failed = o.Failed[1:]
		failed.Index = c.index(i)
		if failed.Permanent || next.attempt.Failed >= m.o.Tries {
			err = cmp.Or(err, m.fail(failed))
			continue
		}
		next.items = append(next.items, c.items[i])
		next.indexes = append(next.indexes, failed.Index)
		if !slices.Contains(next.attempt.Avoid, failed.Node) {
			next.attempt.Avoid = append(next.attempt.Avoid, failed.Node)
		}
	}
	if err != nil || len(next.items) == 0 {
		return nil, err
	}
	return next, nil
}

func (c *caller[In, Out]) sendAll(ctx context.Context, items []In) {
	size := c.sender.Chunk(len(items))
	for first := 0; first < len(items) && ctx.Err() == nil; first += size {
		c.send(ctx, &chunk[In, Out]{items: items[first:min(first+size, len(items))], first: first})
	}
}

func (c *caller[In, Out]) retry(ctx context.Context, failed *chunk[In, Out]) {
	if lifetime.Sleep(ctx, protocol.RetryDelay(failed.attempt.Failed)) {
		c.send(ctx, failed)
	}
}

func (c *caller[In, Out]) send(ctx context.Context, sent *chunk[In, Out]) {
	// The end of the session cancels all calls at once.
	c.sender.Send(context.WithoutCancel(ctx), sent.items, sent.attempt, func(o Outcome[Out]) {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.answered = append(c.answered, sent.part(o))
		lifetime.Signal(c.changed)
	})
}

func (c *caller[In, Out]) take() []*chunk[In, Out] {
	c.mu.Lock()
	defer c.mu.Unlock()
	answered := c.answered
	c.answered = nil
	return answered
}
