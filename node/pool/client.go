package pool

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/pool/calls"
	"github.com/meshnode/meshnode/node"
)

// answer is the outcome of a call.
type answer struct {
	reply []byte
	err   error
}

// client routes a session's replies to their waiters. It implements node.CallListener.
type client struct {
	session *node.CallSession
	ready   chan struct{} // closed when workers and nodes are known
	once    sync.Once

	mu      sync.Mutex // guards all below
	waits   map[uint64]func(answer)
	last    uint64
	workers int
	nodes   []string
	err     error // why the pool has ended
}

// call submits a call. It calls done exactly once, even if ctx ends first.
func (c *client) call(ctx context.Context, body []byte, done func(answer)) {
	c.mu.Lock()
	if c.err != nil || ctx.Err() != nil {
		err := errors.Join(ctx.Err(), c.err)
		c.mu.Unlock()
		done(answer{err: err})
		return
	}
	c.last++
	id := c.last
	forget := func() bool { return true }
	if ctx.Done() != nil {
		forget = context.AfterFunc(ctx, func() {
			if c.answer(id, answer{err: context.Cause(ctx)}) {
				c.session.Forget(id)
			}
		})
	}
	c.waits[id] = func(a answer) {
		forget()
		done(a)
	}
	c.mu.Unlock()
	if err := c.session.Call(id, body); err != nil {
		c.answer(id, answer{err: translateError(err)})
	}
}

// translateError translates the reason why a session ended into this package's errors.
func translateError(err error) error {
	if errors.Is(err, calls.ErrEnded) {
		return ErrClosed
	}
	return err
}

// answer delivers an outcome, and reports whether the call had a waiter.
func (c *client) answer(id uint64, a answer) bool {
	c.mu.Lock()
	done := c.waits[id]
	delete(c.waits, id)
	c.mu.Unlock()
	if done != nil {
		done(a)
	}
	return done != nil
}

// end fails all pending and future calls.
func (c *client) end(why error) {
	c.mu.Lock()
	if c.err == nil {
		c.err = why
	}
	waits := c.waits
	c.waits = map[uint64]func(answer){}
	c.mu.Unlock()
	for _, done := range waits {
		done(answer{err: why})
	}
}

func (c *client) capacity() (int, []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.workers, slices.Clone(c.nodes)
}

// Replied implements node.CallListener.
func (c *client) Replied(call uint64, reply []byte) { c.answer(call, answer{reply: reply}) }

// GaveUp implements node.CallListener.
func (c *client) GaveUp(call uint64, why calls.Loss) {
	c.answer(call, answer{err: fmt.Errorf("%w: the last was %s: %s", ErrLost, why.Node, why.Text)})
}

// Staffed implements node.CallListener.
func (c *client) Staffed(workers int, nodes []string) {
	c.mu.Lock()
	c.workers, c.nodes = workers, nodes
	c.mu.Unlock()
	c.once.Do(func() { close(c.ready) })
}

// Messaged implements node.CallListener. Functions send none.
func (c *client) Messaged(uint64, []byte) {}

// Left implements node.CallListener.
func (c *client) Left(uint64, calls.Loss) {}

// Logged implements node.CallListener. The stack trace of a panic arrives with its item instead.
func (c *client) Logged(string, []byte) {}

// failuresOf converts the failures of a batch whose first item has the index first.
func failuresOf(failed []calls.Failure, first int) []*node.ItemError {
	var out []*node.ItemError
	for _, f := range failed {
		out = append(out, &node.ItemError{Index: first + f.Index, Node: peer.ID(f.Node), Text: f.Text, Log: f.Log})
	}
	return out
}
