package pool

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"sync"

	"github.com/meshnode/meshnode/internal/core/pool/mapfunc"
	"github.com/meshnode/meshnode/internal/core/task/scope"
)

// callsPerWorker is the number of calls per worker that IMap keeps in flight.
const callsPerWorker = 4

// errStopped ends the remaining items of a map that has failed. Unlike a cancellation, it spares the jobs that they have
// submitted.
var errStopped = errors.New("another item has failed")

// MapAsync is like Map but returns immediately. Ending ctx cancels the calls. The caller must not
// modify items until the result is done.
func (p *Pool[In, Out]) MapAsync(ctx context.Context, items []In) *Result[[]Out] {
	r := newResult[[]Out]()
	r.value = make([]Out, len(items))
	if len(items) == 0 {
		r.end(ctx.Err())
		return r
	}
	ctx, cancel := context.WithCancelCause(ctx)
	var left sync.WaitGroup // counts items
	size := cmp.Or(p.o.Chunk, p.sender.Chunk(len(items)))
	go func() {
		defer cancel(nil)
		for first := 0; first < len(items) && ctx.Err() == nil; first += size {
			part := items[first:min(first+size, len(items))]
			left.Add(len(part))
			p.send(ctx, part, func(o mapfunc.Outcome[Out]) {
				defer left.Add(-o.N)
				if err := firstError(first, o); err != nil {
					r.end(err)
					cancel(errStopped)
					return
				}
				copy(r.value[first+o.First:], o.Values)
			})
		}
		err := ctx.Err()
		left.Wait()
		r.end(err)
	}()
	return r
}

// part is the outcome of one chunk of an IMap.
type part[Out any] struct {
	values []Out
	failed map[int]error // by index in values
	err    error         // set if the whole chunk failed
}

func (p *Pool[In, Out]) stream(ctx context.Context, items iter.Seq[In], ordered bool) iter.Seq2[Out, error] {
	return func(yield func(Out, error) bool) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		parts := p.feed(ctx, items, ordered)
		for {
			got, more := next(ctx, parts)
			if !more {
				return
			}
			if got.err != nil {
				var none Out
				yield(none, got.err)
				return
			}
			for i, v := range got.values {
				if !yield(v, got.failed[i]) {
					return
				}
			}
		}
	}
}

// next waits for a part. It returns false after the last one.
func next[Out any](ctx context.Context, parts <-chan chan part[Out]) (got part[Out], more bool) {
	defer scope.Lend(ctx)()
	select {
	case came, more := <-parts:
		if more {
			return <-came, true // every call delivers a part, even if ctx ends
		}
		return part[Out]{err: context.Cause(ctx)}, ctx.Err() != nil
	case <-ctx.Done():
		return part[Out]{err: context.Cause(ctx)}, true
	}
}

// feed submits the items in chunks. For each chunk, it sends the channel on which a part will
// arrive. If ordered is set, each chunk has its own channel; otherwise they all share one.
func (p *Pool[In, Out]) feed(ctx context.Context, items iter.Seq[In], ordered bool) <-chan chan part[Out] {
	workers, _ := p.c.Capacity()
	window := callsPerWorker * max(1, workers)
	parts, place := make(chan chan part[Out], window), make(chan part[Out], window+2) // plus one being sent and one being received
	first, size := 0, max(1, p.o.Chunk)
	send := func(some []In) bool {
		to := place
		if ordered {
			to = make(chan part[Out], 1)
		}
		select {
		case parts <- to:
		case <-ctx.Done():
			return false
		}
		from := first
		first += len(some)
		p.send(ctx, some, mapfunc.Gather(len(some), func(o mapfunc.Outcome[Out]) {
			got := part[Out]{values: o.Values, err: o.Err}
			for _, f := range o.Failed {
				if got.failed == nil {
					got.failed = map[int]error{}
				}
				got.failed[f.Index] = f
				f.Index += from
			}
			to <- got
		}))
		return true
	}
	go func() {
		defer close(parts)
		var some []In
		for item := range items {
			if some = append(some, item); len(some) == size {
				if !send(some) {
					return
				}
				some = nil
			}
		}
		if len(some) > 0 {
			send(some)
		}
	}()
	return parts
}
