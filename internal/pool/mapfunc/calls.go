package mapfunc

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/lifetime"
	"github.com/meshnode/meshnode/internal/pool/calls"
)

const (
	// callsPerWorker is the number of calls into which a worker's share is divided, so that all
	// workers finish at about the same time even if some items take longer.
	callsPerWorker = 16
	// maxCallItems and maxCallBytes bound one call. A larger item is sent by itself.
	maxCallItems = 1 << 16
	maxCallBytes = 1 << 20
)

var errNeedsJob = errors.New("the map cannot use calls")

// collector collects the values of a map. It implements calls.Listener.
type collector[Out any] struct {
	partial bool
	staffed chan struct{} // closed when workers is known
	once    sync.Once
	changed chan struct{} // signaled when the fields below change

	mu      sync.Mutex
	workers int
	pending map[uint64]int // the first item of each unanswered call
	values  []Out
	done    int            // items that have a value or have finally failed
	failed  api.ItemErrors // to be retried, unless partial
	err     error          // ends the map
}

// mapByCalls fails with errNeedsJob if a node's function was not made by Adapt, or if an item or a
// value does not fit in a call.
func mapByCalls[In, Out any](ctx context.Context, m *Mesh, name string, items []In, o api.MapOptions) ([]Out, error) {
	c := &collector[Out]{
		partial: o.Partial, staffed: make(chan struct{}), changed: make(chan struct{}, 1),
		pending: map[uint64]int{}, values: make([]Out, len(items)),
	}
	session, err := m.Open(ctx, api.CallSpec{Func: name}, c)
	if err != nil {
		return nil, err
	}
	var sender sync.WaitGroup
	defer sender.Wait()
	defer session.Close()
	defer calls.Lend(ctx)()
	sender.Go(func() {
		select {
		case <-c.staffed:
			c.fail(send(c, session, items, o.Limit))
		case <-session.Ended():
		}
	})
	for {
		done, retry, err := c.poll()
		o.Progress(done, len(items))
		switch {
		case err != nil:
			return nil, err
		case done == len(items) && len(c.failed) > 0:
			slices.SortFunc(c.failed, func(a, b *api.ItemError) int { return cmp.Compare(a.Index, b.Index) })
			return c.values, c.failed
		case done == len(items):
			return c.values, nil
		case retry != nil: // it may succeed on another node
			value, err := mapByJob[In, Out](ctx, m, name, items[retry.Index:retry.Index+1], api.MapOptions{Limit: o.Limit})
			if failed, ok := errors.AsType[*api.ItemError](err); ok {
				failed.Index = retry.Index
			}
			if err != nil {
				return nil, err
			}
			c.set(retry.Index, value)
			continue
		}
		select {
		case <-c.changed:
		case <-ctx.Done():
			return nil, fmt.Errorf("calling %q: %w", name, ctx.Err())
		case <-session.Ended():
			return nil, fmt.Errorf("calling %q: %w", name, cmp.Or(ctx.Err(), m.Group.Err(), session.Err()))
		}
	}
}

// send sends all items in batches.
func send[In, Out any](c *collector[Out], session *calls.Session, items []In, limit time.Duration) error {
	c.mu.Lock()
	batchSize := min(maxCallItems, max(1, len(items)/(callsPerWorker*max(1, c.workers))))
	c.mu.Unlock()
	var body []byte
	first := 0
	for i, item := range items {
		text, err := json.Marshal(item)
		if err != nil {
			return fmt.Errorf("%w: encoding item %d: %w", api.ErrInput, i, err)
		}
		if i > first && (i-first == batchSize || len(body)+len(text) > maxCallBytes) {
			if err := c.call(session, first, body); err != nil {
				return err
			}
			first, body = i, nil
		}
		if i == first {
			body = calls.AppendJSON(body, limit)
		} else {
			body = append(body, ',')
		}
		body = append(body, text...)
	}
	return c.call(session, first, body)
}

// call sends the batch that begins with the item first.
func (c *collector[Out]) call(session *calls.Session, first int, body []byte) error {
	id := uint64(first) + 1
	c.mu.Lock()
	c.pending[id] = first
	c.mu.Unlock()
	if err := session.Call(id, calls.EndJSON(body)); errors.Is(err, calls.ErrInvalidCall) {
		return errNeedsJob // an item is too large
	}
	return nil // any other error ends the session, which mapByCalls sees
}

// poll returns the number of finished items, an item to retry, and the error that ends the map.
func (c *collector[Out]) poll() (done int, retry *api.ItemError, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.partial && len(c.failed) > 0 {
		retry, c.failed = c.failed[0], c.failed[1:]
	}
	return c.done, retry, c.err
}

func (c *collector[Out]) set(first int, values []Out) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.done += copy(c.values[first:], values)
}

// fail ends the map, unless err is nil.
func (c *collector[Out]) fail(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.err = cmp.Or(c.err, err)
	lifetime.Signal(c.changed)
}

// Replied implements calls.Listener.
func (c *collector[Out]) Replied(call uint64, reply []byte) {
	var v calls.Values[Out]
	if !calls.IsJSON(reply) || json.Unmarshal(reply, &v) != nil {
		c.fail(errNeedsJob)
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	defer lifetime.Signal(c.changed)
	first, pending := c.pending[call]
	delete(c.pending, call)
	switch {
	case !pending:
	case len(v.Values) > len(c.values)-first:
		c.err = cmp.Or(c.err, errNeedsJob)
	default:
		c.done += copy(c.values[first:], v.Values)
		for _, f := range v.Failed {
			c.failed = append(c.failed, &api.ItemError{Index: first + f.Index, Node: peer.ID(f.Node), Text: f.Text, Log: f.Log})
		}
		if !c.partial {
			c.done -= len(v.Failed)
		}
	}
}

// GaveUp implements calls.Listener.
func (c *collector[Out]) GaveUp(call uint64, why calls.Loss) {
	c.fail(fmt.Errorf("%w: every node that got the batch starting at item %d was lost; the last was %s: %s", api.ErrJobFailed, call-1, why.Node, why.Text))
}

// Staffed implements calls.Listener.
func (c *collector[Out]) Staffed(workers int, _ []string) {
	c.mu.Lock()
	c.workers = workers
	c.mu.Unlock()
	c.once.Do(func() { close(c.staffed) })
}

// Messaged implements calls.Listener. Functions send no messages.
func (c *collector[Out]) Messaged(uint64, []byte) {}

// Left implements calls.Listener.
func (c *collector[Out]) Left(uint64, calls.Loss) {}

// Logged implements calls.Listener. The stack of a panic arrives with its item instead.
func (c *collector[Out]) Logged(string, []byte) {}
