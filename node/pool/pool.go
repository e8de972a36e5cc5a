package pool

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"time"

	"github.com/meshnode/meshnode/internal/core"
	"github.com/meshnode/meshnode/internal/core/pool/calls"
	"github.com/meshnode/meshnode/internal/core/pool/mapfunc"
	"github.com/meshnode/meshnode/internal/core/pool/value"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

// Options configure a Pool. The zero value of a field selects its default.
type Options struct {
	Workers int // maximum number of items in progress; the default is the number of slots
	// Nodes is the number of nodes, including this one, that must have the function for New to
	// succeed. Only nodes that run the same program have it. The default is 1.
	Nodes int
	// Chunk is the number of items per call. By default, Map derives it from the number of items
	// and from the time that they take, and IMap uses 1.
	Chunk int
	// Limit is the timeout for one item. When it expires, the function's context ends and the item
	// fails.
	Limit time.Duration
	// Once retries an item only if its node is lost. By default, an item that is far slower than
	// others also starts on a second node.
	Once bool
	// Reserve, if not nil, is what each worker needs from its node. The function finds its GPUs with
	// node.Getenv(ctx, "CUDA_VISIBLE_DEVICES").
	Reserve *protocol.Require
}

// ErrLost is returned for an item if every node that ran it was lost.
var ErrLost = errors.New("every node that ran the item was lost")

// ErrClosed is returned after Close.
var ErrClosed = errors.New("the pool is closed")

// Pool calls a function on all nodes that have registered it.
type Pool[In, Out any] struct {
	name string
	o    Options
	c    *calls.Client

	sender  *mapfunc.Sender[In, Out]
	core    *core.Node
	reserve *protocol.Require // a copy of o.Reserve that is never nil
}

// New returns a pool for the function registered under name, which must have been made by
// node.MapFunc with the same types. It returns node.ErrNoCapableNode if fewer than Options.Nodes
// nodes have the function, and node.ErrInput for invalid arguments. The caller must close the pool.
func New[In, Out any](n *node.Node, name string, o Options) (*Pool[In, Out], error) {
	negative := o.Nodes < 0 || o.Chunk < 0 || o.Limit < 0
	if n == nil || name == "" || negative {
		return nil, fmt.Errorf("%w: a pool needs a node, a function name and options that are not negative", node.ErrInput)
	}
	spec := node.CallSpec{Func: name, Workers: o.Workers, Once: o.Once}
	if o.Reserve != nil {
		spec.Reserve = *o.Reserve
	}
	c, err := calls.Connect(func(to calls.Listener) (*calls.Session, error) { return n.Calls(context.Background(), spec, to) }, ErrClosed)
	if err != nil {
		return nil, fmt.Errorf("creating a pool for %q: %w", name, err)
	}
	if _, nodes := c.Capacity(); len(nodes) < o.Nodes {
		c.Close()
		return nil, fmt.Errorf("%w: %d of %d nodes have the function %q of this program (%v): "+
			"start the same program, with the same Config.Funcs, on the others too",
			node.ErrNoCapableNode, len(nodes), o.Nodes, name, nodes)
	}
	return &Pool[In, Out]{
		name: name, o: o, c: c, sender: &mapfunc.Sender[In, Out]{Client: c, Format: value.OfPool, Limit: o.Limit, Whole: o.Chunk > 0},
		core: core.Of(n), reserve: &spec.Reserve,
	}, nil
}

// Staff returns the number of items that can currently run at once, and the nodes that run them.
func (p *Pool[In, Out]) Staff() (workers int, nodes []string) { return p.c.Capacity() }

// Apply calls the function with one item. If the function fails, the error is a *node.ItemError.
func (p *Pool[In, Out]) Apply(ctx context.Context, item In) (Out, error) {
	return p.ApplyAsync(ctx, item).Get(ctx)
}

// ApplyAsync is like Apply but returns immediately. Ending ctx cancels the call.
func (p *Pool[In, Out]) ApplyAsync(ctx context.Context, item In) *Result[Out] {
	r := newResult[Out]()
	p.send(ctx, []In{item}, func(o mapfunc.Outcome[Out]) {
		err := firstError(0, o)
		if err == nil {
			r.value = o.Values[0]
		}
		r.end(err)
	})
	return r
}

// Map calls the function with each item and returns the values in order. At the first failure, it
// cancels the other items and returns a *node.ItemError.
func (p *Pool[In, Out]) Map(ctx context.Context, items []In) ([]Out, error) {
	return p.MapAsync(ctx, items).Get(ctx)
}

// IMap calls the function with each item, and yields each value or error in order as soon as it is
// available. It consumes items no faster than the caller consumes values.
func (p *Pool[In, Out]) IMap(ctx context.Context, items iter.Seq[In]) iter.Seq2[Out, error] {
	return p.stream(ctx, items, true)
}

// IMapUnordered is like IMap but yields values in order of completion.
func (p *Pool[In, Out]) IMapUnordered(ctx context.Context, items iter.Seq[In]) iter.Seq2[Out, error] {
	return p.stream(ctx, items, false)
}

// Join rejects new calls, waits for the pending ones and closes the pool.
func (p *Pool[In, Out]) Join() {
	p.c.Finish()
	p.Close()
}

// Close closes the pool and cancels its calls. It may be called twice.
func (p *Pool[In, Out]) Close() { p.c.Close() }

// firstError returns nil if an outcome has all its values. Its items were sent from the given index on.
func firstError[Out any](from int, o mapfunc.Outcome[Out]) error {
	if o.Err == nil && len(o.Failed) > 0 {
		o.Failed[0].Index += from + o.First
		return o.Failed[0]
	}
	return o.Err
}

// send is mapfunc.Sender.Send, with the errors that a pool's user sees.
func (p *Pool[In, Out]) send(ctx context.Context, items []In, done func(mapfunc.Outcome[Out])) {
	if err := p.core.Calls.CheckAncestors(ctx, p.name, *p.reserve); err != nil {
		done(mapfunc.Outcome[Out]{N: len(items), Err: err})
		return
	}
	p.sender.Send(ctx, items, mapfunc.Attempt{}, func(o mapfunc.Outcome[Out]) {
		isCanceled := errors.Is(o.Err, ErrClosed) || ctx.Err() != nil
		lost, isLost := errors.AsType[*calls.LostError](o.Err)
		switch {
		case isLost:
			o.Err = fmt.Errorf("%w: %v", ErrLost, lost)
			p.c.NoteFailure(o.Err.Error())
		case o.Err != nil && !isCanceled:
			o.Err = fmt.Errorf("calling %q: %w", p.name, o.Err)
			p.c.NoteFailure(o.Err.Error())
		case len(o.Failed) > 0:
			p.c.NoteFailure(o.Failed[0].Text)
		}
		done(o)
	})
}
