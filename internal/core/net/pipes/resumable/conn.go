// Package resumable implements a byte stream that outlives the links that carry it.
//
// Each side numbers its bytes, and keeps them until the other side has acknowledged them. On a new
// link it sends those again, and the receiver drops what it already has. The receiver also grants
// credit, which bounds the buffers at both ends. A link is therefore always read, even if the
// program is not reading, and acknowledgments never wait behind data.
//
// The package opens no links and keeps no time. Its user passes one link after another to
// [Conn.Carry], and decides when to give up. A Conn is safe for concurrent use.
package resumable

import (
	"io"
	"sync"
)

const (
	// The credit of a direction begins at minWindow. It doubles up to maxWindow while the reader keeps
	// up, so that only a fast stream on a long path uses much memory.
	minWindow = 256 << 10
	maxWindow = 16 << 20
	// ackEvery is how many bytes may arrive before they are acknowledged.
	ackEvery = minWindow / 2
)

// Conn is one end of a stream.
type Conn struct {
	done chan struct{}

	mu                           sync.Mutex
	readable, writable, sendable sync.Cond
	out                          outgoing
	in                           incoming
	closed                       bool  // Close was called
	peerClosed                   bool  // the same at the other end, whose bytes have all arrived
	err                          error // the reason for Abort
	finished                     bool  // done is closed
}

// outgoing is the sending direction. The invariant is acked <= end() <= limit.
type outgoing struct {
	unacked queue  // the bytes from acked on
	acked   uint64 // the peer has every byte before this offset
	sent    uint64 // some link has taken every byte before this offset
	limit   uint64 // the peer accepts the bytes before this offset
	ended   bool   // no more bytes follow
}

func (o *outgoing) end() uint64 { return o.acked + uint64(o.unacked.len()) }

// room returns how many bytes may be written now.
func (o *outgoing) room() int { return int(min(o.limit, o.acked+maxWindow) - o.end()) }

// incoming is the receiving direction. The invariant is received <= limit, which never falls.
type incoming struct {
	unread   queue  // the bytes up to received that the program has not read
	received uint64 // the offset of the next new byte
	limit    uint64
	window   uint64
	starved  bool // the program has waited for bytes since the last grant
	ended    bool
}

// grant raises the limit once half of the window has been read, and reports whether it did.
func (in *incoming) grant() bool {
	read := in.received - uint64(in.unread.len())
	if in.limit-read > in.window/2 {
		return false
	}
	if in.starved {
		in.window = min(2*in.window, maxWindow)
	}
	in.starved = false
	in.limit = read + in.window
	return true
}

// New returns one end of a stream. It accepts some bytes even before it has a link.
func New() *Conn {
	c := &Conn{done: make(chan struct{}), out: outgoing{limit: minWindow}, in: incoming{limit: minWindow, window: minWindow}}
	c.readable.L, c.writable.L, c.sendable.L = &c.mu, &c.mu, &c.mu
	return c
}

// Read returns io.EOF only after every byte that the other end wrote. If the stream was aborted
// before its end, Read returns the bytes that had arrived, and then the reason.
func (c *Conn) Read(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.in.unread.len() == 0 && len(p) > 0 {
		switch {
		case c.closed:
			return 0, io.ErrClosedPipe
		case c.in.ended:
			return 0, io.EOF
		case c.err != nil:
			return 0, c.err
		}
		c.in.starved = true
		c.readable.Wait()
	}
	n := c.in.unread.peek(p, 0)
	c.in.unread.discard(n)
	if c.in.grant() {
		c.sendable.Signal()
	}
	return n, nil
}

// Write blocks while the other end has granted no credit.
func (c *Conn) Write(p []byte) (n int, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for n < len(p) {
		switch {
		case c.err != nil:
			return n, c.err
		case c.out.ended || c.peerClosed:
			return n, io.ErrClosedPipe
		case c.out.room() == 0:
			c.writable.Wait()
			continue
		}
		fits := min(len(p)-n, c.out.room())
		c.out.unacked.append(p[n : n+fits])
		n += fits
		c.sendable.Signal()
	}
	return n, nil
}

// Flush waits until a link has taken all bytes that were written, or the stream is done.
func (c *Conn) Flush() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.out.sent < c.out.end() && !c.finished {
		c.writable.Wait()
	}
}

// CloseWrite ends the sending direction after the bytes that were written.
func (c *Conn) CloseWrite() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.out.ended = true
	c.wakeAll()
	return nil
}

// Close ends both directions without waiting. The bytes that were written are still delivered.
func (c *Conn) Close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed, c.out.ended = true, true
	c.in.unread.discard(c.in.unread.len())
	c.wakeAll()
	return nil
}

// Abort ends the stream at once with a reason, unless it has ended. Nothing more is sent.
func (c *Conn) Abort(reason error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.finished {
		c.err = reason
		c.finish()
	}
}

// Done returns a channel that is closed when the stream needs no more links, because it was aborted,
// or one end has closed it and the other knows that. Bytes may remain to be read.
func (c *Conn) Done() <-chan struct{} { return c.done }

// Err returns the reason for Abort, or nil.
func (c *Conn) Err() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.err
}

// finish releases what is left to send. The caller holds c.mu.
func (c *Conn) finish() {
	if c.finished {
		return
	}
	c.finished = true
	c.out.unacked.discard(c.out.unacked.len())
	close(c.done)
	c.wakeAll()
}

func (c *Conn) wakeAll() {
	c.readable.Broadcast()
	c.writable.Broadcast()
	c.sendable.Broadcast()
}
