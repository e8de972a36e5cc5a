package rpc

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/meshnode/meshnode/protocol"
)

// maxPending bounds the calls on one shared stream. Further ones get streams of their own. It is
// below maxCalls, because a burst of quick calls that arrives in one read must not be refused.
const maxPending = maxCalls / 2

var (
	// errUnserved reports that a request has not reached its handler and never will, so that it
	// may be sent on another stream.
	errUnserved = errors.New("the request was not served")
	errAborted  = errors.New("the node could not send its answer")
)

// caller is the calling end of a shared stream. Once it is retired, it takes no more calls, and
// closes the stream after the last pending one.
type caller struct {
	conn  network.Conn
	out   *frameWriter
	close context.CancelFunc // makes run return

	mu      sync.Mutex
	lastID  uint64
	pending map[uint64]*pendingCall
	retired bool
}

// pendingCall is a call that waits for its answer. Its fields are final once done is closed.
type pendingCall struct {
	id     uint64
	done   chan struct{}
	answer []byte
	err    error
}

func newCaller(conn network.Conn, closeStream context.CancelFunc) *caller {
	return &caller{conn: conn, out: newFrameWriter(), close: closeStream, pending: map[uint64]*pendingCall{}}
}

// start queues a request of at most maxPart bytes. It returns nil if the stream is retired or full.
func (c *caller) start(request []byte) *pendingCall {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.retired || len(c.pending) >= maxPending {
		return nil
	}
	c.lastID++
	call := &pendingCall{id: c.lastID, done: make(chan struct{})}
	c.pending[call.id] = call
	c.out.send(frame{kind: kindRequest, id: call.id, data: request})
	return call
}

// await returns the answer to a call. If ctx is done first, it cancels the handler.
func (c *caller) await(ctx context.Context, call *pendingCall) ([]byte, error) {
	select {
	case <-call.done:
	case <-ctx.Done():
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.pending[call.id] != nil {
			c.abort(call, context.Cause(ctx))
		}
	}
	return call.answer, call.err
}

// abort fails a pending call, and tells the peer if it may have the request. c.mu must be held.
func (c *caller) abort(call *pendingCall, err error) {
	if !c.out.withdraw(call.id) {
		c.out.send(frame{kind: kindAbort, id: call.id})
	}
	c.complete(call, err)
}

// complete ends a pending call. c.mu must be held.
func (c *caller) complete(call *pendingCall, err error) {
	call.err = err
	close(call.done)
	delete(c.pending, call.id)
	c.closeIfDone()
}

func (c *caller) closeIfDone() {
	if c.retired && len(c.pending) == 0 {
		c.close()
	}
}

func (c *caller) retire() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.retired = true
	c.closeIfDone()
}

func (c *caller) isRetired() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.retired
}

// run carries the calls until s breaks or ctx is done, and then fails the pending ones. c.close
// must cancel ctx, and that must reset s.
func (c *caller) run(ctx context.Context, s network.Stream) error {
	var writer sync.WaitGroup
	defer writer.Wait()
	writer.Go(func() { c.fail(c.out.run(ctx, s)) })

	in := bufio.NewReader(s)
	for {
		f, err := readFrame(in)
		if err == nil {
			err = c.receive(f)
		}
		if err != nil {
			c.fail(err)
			return err
		}
	}
}

// fail ends all pending calls, because the stream is broken.
func (c *caller) fail(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.retired = true
	for id, call := range c.pending {
		if c.out.withdraw(id) {
			c.complete(call, errUnserved)
		} else {
			c.complete(call, err)
		}
	}
	c.close()
}

// receive handles a frame from the responder.
func (c *caller) receive(f frame) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	call := c.pending[f.id] // nil if the caller has given up
	switch f.kind {
	case kindPart, kindAnswer:
		if call != nil {
			c.collect(call, f)
		}
	case kindAbort:
		if call != nil {
			c.complete(call, errAborted)
		}
	case kindEnd:
		c.retired = true
		for id, later := range c.pending {
			if id > f.id {
				c.out.withdraw(id)
				c.complete(later, errUnserved)
			}
		}
		c.closeIfDone()
	default:
		return errBadFrame
	}
	return nil
}

// collect adds a frame to the answer of a call. c.mu must be held.
func (c *caller) collect(call *pendingCall, f frame) {
	if len(call.answer)+len(f.data) > protocol.MaxMessage {
		c.abort(call, fmt.Errorf("%w: an answer of more than %d bytes", protocol.ErrTooLarge, protocol.MaxMessage))
		return
	}
	if call.answer == nil {
		call.answer = f.data
	} else {
		call.answer = append(call.answer, f.data...)
	}
	if f.kind == kindAnswer {
		c.complete(call, nil)
	}
}
