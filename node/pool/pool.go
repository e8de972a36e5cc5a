package pool

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"time"

	"github.com/meshnode/meshnode/internal/job/calls"
	"github.com/meshnode/meshnode/node"
)

// Options narrow a Pool. The zero value of a field means its default.
type Options struct {
	Workers int // items at work at once, at most; as many as the nodes have slots
	// Nodes is how many nodes must have the function, this one counted, for New to succeed:
	// only those that run the same program have. 1.
	Nodes int
	// Chunk is how many items travel together. Map chooses by how many there are, and
	// takes 1 where they are few; IMap takes 1.
	Chunk int
	// Limit is how long the function may take for one item: its context ends then, and the
	// item has failed.
	Limit time.Duration
	// Once has an item tried anew only when the node is lost that had it. Otherwise one that
	// takes very long is tried by another node as well.
	Once bool
}

// ErrLost is why an item has no value: each node that had it was lost.
var ErrLost = errors.New("the nodes that had it are gone")

// ErrClosed is what a pool fails with that was closed.
var ErrClosed = errors.New("the pool is closed")

// Pool calls a function with items, on all nodes that have it.
type Pool[In, Out any] struct {
	name string
	o    Options
	c    *client
}

// New makes a pool of the function that nodes have registered under name: one made by
// node.MapFunc, from the same types. It fails with node.ErrNoCapableNode when fewer than
// Options.Nodes have it, and with node.ErrInput. Who makes a pool closes it.
func New[In, Out any](n *node.Node, name string, o Options) (*Pool[In, Out], error) {
	if n == nil || name == "" || o.Nodes < 0 || o.Chunk < 0 || o.Limit < 0 {
		return nil, fmt.Errorf("%w: a pool needs a node, the name of a function, and no number below 0", node.ErrInput)
	}
	c := &client{waits: map[uint64]func(answer){}, staffed: make(chan struct{})}
	session, err := n.Calls(context.Background(), node.CallSpec{Func: name, Workers: o.Workers, Once: o.Once}, c)
	if err != nil {
		return nil, fmt.Errorf("making a pool of %q: %w", name, err)
	}
	c.session = session
	go func() {
		<-session.Ended()
		c.end(over(session.Err()))
	}()
	select {
	case <-c.staffed:
	case <-session.Ended():
		return nil, fmt.Errorf("making a pool of %q: %w", name, over(session.Err()))
	}
	if _, nodes := c.staff(); len(nodes) < o.Nodes {
		session.Close()
		return nil, fmt.Errorf("%w: %d of %d nodes have the function %q of this program (%v): start the same program, with the same Config.Funcs, on the others too",
			node.ErrNoCapableNode, len(nodes), o.Nodes, name, nodes)
	}
	return &Pool[In, Out]{name, o, c}, nil
}

// Staff is how many items may be at work at once now, and on which nodes.
func (p *Pool[In, Out]) Staff() (workers int, nodes []string) { return p.c.staff() }

// Apply calls the function with one item. It fails with a *node.ItemError when the function
// does.
func (p *Pool[In, Out]) Apply(ctx context.Context, item In) (Out, error) {
	return p.ApplyAsync(ctx, item).Get(ctx)
}

// ApplyAsync is Apply, but does not wait for the value. When ctx ends, it is not wanted.
func (p *Pool[In, Out]) ApplyAsync(ctx context.Context, item In) *Result[Out] {
	r := newResult[Out]()
	p.send(ctx, 0, []In{item}, func(values []Out, err error) {
		if err == nil {
			r.value = values[0]
		}
		r.end(err)
	})
	return r
}

// Map calls the function with each item and returns the values in their order. It fails
// with a *node.ItemError at the first item that fails, and leaves the others then.
func (p *Pool[In, Out]) Map(ctx context.Context, items []In) ([]Out, error) {
	return p.MapAsync(ctx, items).Get(ctx)
}

// IMap calls the function with each item and gives the values in their order, each as soon
// as it is there, or the error of its item. It takes items no faster than their values are taken.
func (p *Pool[In, Out]) IMap(ctx context.Context, items iter.Seq[In]) iter.Seq2[Out, error] {
	return p.stream(ctx, items, true)
}

// IMapUnordered is IMap, but gives the values in the order in which they come.
func (p *Pool[In, Out]) IMapUnordered(ctx context.Context, items iter.Seq[In]) iter.Seq2[Out, error] {
	return p.stream(ctx, items, false)
}

// Join waits until everything has a value that the pool was asked for, and closes it. It
// takes no more from then on.
func (p *Pool[In, Out]) Join() {
	p.c.session.Finish()
	<-p.c.session.Ended()
	p.Close()
}

// Close ends the pool, and what it has at work. It may be called twice.
func (p *Pool[In, Out]) Close() {
	p.c.session.Close()
	p.c.end(ErrClosed)
}

// send has items called, and tells what came of them: all their values, or the first
// error. The first of them has the number first.
func (p *Pool[In, Out]) send(ctx context.Context, first int, items []In, done func([]Out, error)) {
	p.sendAll(ctx, first, items, func(values []Out, failed []*node.ItemError, err error) {
		if err == nil && len(failed) > 0 {
			err = failed[0]
		}
		done(values, err)
	})
}

func (p *Pool[In, Out]) sendAll(ctx context.Context, first int, items []In, done func([]Out, []*node.ItemError, error)) {
	body, err := calls.Marshal(calls.Items[In]{Limit: p.o.Limit, Items: items})
	if err != nil {
		done(nil, nil, fmt.Errorf("%w: encoding items %d to %d: %w", node.ErrInput, first, first+len(items)-1, err))
		return
	}
	p.c.call(ctx, body, func(a answer) {
		if a.err != nil {
			done(nil, nil, a.err)
			return
		}
		var v calls.Values[Out]
		err := calls.Unmarshal(a.reply, &v)
		switch {
		case err != nil:
			err = fmt.Errorf("decoding values of %q: %w; it must be made by MapFunc, from the same types", p.name, err)
		case v.Error != "":
			err = fmt.Errorf("calling %q: %s", p.name, v.Error)
		case len(v.Values) != len(items):
			err = fmt.Errorf("%d values of %q for %d items", len(v.Values), p.name, len(items))
		}
		done(v.Values, failuresOf(v.Failed, first), err)
	})
}
