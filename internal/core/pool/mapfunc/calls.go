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

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/pool/calls"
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

// collector collects the values of a map.
type collector[Out any] struct {
	client  *calls.Client
	partial bool
	changed chan struct{}         // signaled when the fields below change
	ended   func(why error) error // explains why the session has ended

	mu     sync.Mutex
	values []Out
	done   int            // items that have a value or have finally failed
	failed api.ItemErrors // to be retried, unless partial
	err    error          // ends the map
}

// mapByCalls fails with errNeedsJob if a node's function was not made by Adapt, or if an item or a
// value does not fit in a call.
func mapByCalls[In, Out any](ctx context.Context, m *Mesh, name string, items []In, o api.MapOptions) ([]Out, error) {
	var refused error
	client, err := calls.Connect(func(to calls.Listener) (s *calls.Session, _ error) {
		s, refused = m.Open(ctx, api.CallSpec{Func: name}, to)
		return s, refused
	}, calls.ErrEnded)
	ended := func(why error) error {
		return fmt.Errorf("calling %q: %w", name, cmp.Or(ctx.Err(), m.Group.Err(), why))
	}
	if refused != nil {
		return nil, refused
	} else if err != nil {
		return nil, ended(err)
	}
	c := &collector[Out]{client: client, partial: o.Partial, changed: make(chan struct{}, 1), ended: ended, values: make([]Out, len(items))}
	var sender sync.WaitGroup
	defer sender.Wait()
	defer client.Close()
	defer calls.Lend(ctx)()
	sender.Go(func() { c.wake(send(c, items, o.Limit)) })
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
		if !lifetime.Await(ctx, c.changed) {
			return nil, ended(nil)
		}
	}
}

// send sends all items in batches.
func send[In, Out any](c *collector[Out], items []In, limit time.Duration) error {
	workers, _ := c.client.Capacity()
	batchSize := min(maxCallItems, max(1, len(items)/(callsPerWorker*max(1, workers))))
	var body []byte
	first := 0
	for i, item := range items {
		text, err := json.Marshal(item)
		if err != nil {
			return fmt.Errorf("%w: encoding item %d: %w", api.ErrInput, i, err)
		}
		if i > first && (i-first == batchSize || len(body)+len(text) > maxCallBytes) {
			if err := c.call(first, body); err != nil {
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
	return c.call(first, body)
}

// call sends the batch that begins with the item first. It returns the error that ends the map, if there
// is one by now.
func (c *collector[Out]) call(first int, body []byte) error {
	c.client.Call(context.Background(), calls.EndJSON(body), func(reply []byte, err error) {
		switch lost, isLost := errors.AsType[*calls.LostError](err); {
		case isLost:
			err = fmt.Errorf("%w: every node that got the batch starting at item %d was lost; %v", api.ErrJobFailed, first, lost)
		case errors.Is(err, calls.ErrInvalidCall): // an item is too large
			err = errNeedsJob
		case err != nil:
			err = c.ended(err)
		default:
			err = c.add(first, reply)
		}
		c.wake(err)
	})
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.err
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

// wake makes the map look at its state, and ends it unless err is nil.
func (c *collector[Out]) wake(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.err = cmp.Or(c.err, err)
	lifetime.Signal(c.changed)
}

// add adds the reply to the batch that begins with the item first.
func (c *collector[Out]) add(first int, reply []byte) error {
	var v calls.Values[Out]
	if !calls.IsJSON(reply) || json.Unmarshal(reply, &v) != nil || len(v.Values) > len(c.values)-first {
		return errNeedsJob
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.done += copy(c.values[first:], v.Values)
	c.failed = append(c.failed, v.Errors(first)...)
	if !c.partial {
		c.done -= len(v.Failed)
	}
	return nil
}
