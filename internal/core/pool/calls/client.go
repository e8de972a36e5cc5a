package calls

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/meshnode/meshnode/internal/core/task/scope"
)

// Client calls a registered function through a session, and passes each reply to the code that made
// the call. It is safe for concurrent use.
type Client struct {
	session *Session
	closed  error         // replaces ErrEnded
	ready   chan struct{} // closed when workers and nodes are known
	once    sync.Once

	mu      sync.Mutex // guards all below
	waits   map[uint64]func(reply []byte, err error)
	last    uint64
	workers int
	nodes   []string
	err     error // why the session has ended
}

// LostError is the error of a call that was given up. Its text names the last worker that was lost.
type LostError struct{ Loss }

func (e *LostError) Error() string { return fmt.Sprintf("the last was %s: %s", e.Node, e.Text) }

// Connect opens a session with open, and waits until its capacity is known. After Close or Finish,
// calls fail with the error closed. The caller must close the Client.
func Connect(open func(Listener) (*Session, error), closed error) (_ *Client, err error) {
	c := &Client{closed: closed, ready: make(chan struct{}), waits: map[uint64]func([]byte, error){}}
	if c.session, err = open(c); err != nil {
		return nil, err
	}
	go func() {
		<-c.session.Ended()
		c.end(c.explain(c.session.Err()))
	}()
	select {
	case <-c.ready:
		return c, nil
	case <-c.session.Ended():
		return nil, c.explain(c.session.Err())
	}
}

// Call submits a call, and blocks while the session's queue is full. It calls done exactly once, even
// if ctx ends first.
func (c *Client) Call(ctx context.Context, r Request, done func(reply []byte, err error)) {
	c.mu.Lock()
	if err := errors.Join(ctx.Err(), c.err); err != nil {
		c.mu.Unlock()
		done(nil, err)
		return
	}
	c.last++
	id := c.last
	forget := func() bool { return true }
	if ctx.Done() != nil {
		forget = context.AfterFunc(ctx, func() {
			if c.answer(id, nil, context.Cause(ctx)) {
				c.session.forget(id, scope.IsCanceled(ctx))
			}
		})
	}
	c.waits[id] = func(reply []byte, err error) {
		forget()
		done(reply, err)
	}
	c.mu.Unlock()
	if err := c.session.request(id, r); err != nil {
		c.answer(id, nil, c.explain(err))
	}
}

// Capacity returns the number of workers that can run at once, and the names of their nodes.
func (c *Client) Capacity() (workers int, nodes []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.workers, slices.Clone(c.nodes)
}

// Finish rejects new calls, and waits for the pending ones.
func (c *Client) Finish() {
	c.session.Finish()
	<-c.session.Ended()
}

// Close ends the session and fails the pending calls. It may be called twice.
func (c *Client) Close() {
	c.session.Close()
	c.end(c.closed)
}

func (c *Client) explain(err error) error {
	if errors.Is(err, ErrEnded) {
		return c.closed
	}
	return err
}

// answer delivers an outcome, and reports whether the call had a waiter.
func (c *Client) answer(id uint64, reply []byte, err error) bool {
	c.mu.Lock()
	done := c.waits[id]
	delete(c.waits, id)
	c.mu.Unlock()
	if done != nil {
		done(reply, err)
	}
	return done != nil
}

// end fails all pending and future calls.
func (c *Client) end(why error) {
	c.mu.Lock()
	waits := c.waits
	c.err = cmp.Or(c.err, why)
	c.waits = nil
	c.mu.Unlock()
	for _, done := range waits {
		done(nil, why)
	}
}

// Replied implements Listener.
func (c *Client) Replied(call uint64, reply []byte) { c.answer(call, reply, nil) }

// GaveUp implements Listener.
func (c *Client) GaveUp(call uint64, why Loss) { c.answer(call, nil, &LostError{why}) }

// Staffed implements Listener.
func (c *Client) Staffed(workers int, nodes []string) {
	c.mu.Lock()
	c.workers, c.nodes = workers, nodes
	c.mu.Unlock()
	c.once.Do(func() { close(c.ready) })
}

// Messaged implements Listener. Functions send no messages.
func (c *Client) Messaged(uint64, []byte) {}

// Left implements Listener.
func (c *Client) Left(uint64, Loss) {}

// Logged implements Listener. The stack trace of a panic arrives with its item instead.
func (c *Client) Logged(string, []byte) {}
