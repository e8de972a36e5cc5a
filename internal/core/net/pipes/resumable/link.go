package resumable

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"runtime"
	"sync"
)

// A frame has a kind of one byte, an offset of eight and a length of four, in big-endian order.
const (
	kindData  = 'd' // length bytes follow, starting at the offset
	kindAck   = 'a' // all bytes before the offset have arrived, and length more are accepted
	kindEnd   = 'e' // the sender's bytes end at the offset
	kindClose = 'c' // the sender neither reads nor writes any more; the receiver answers with the same

	headerSize = 13
	maxFrame   = 32 << 10
	// maxBatch is the most that one write to a link carries. It fits in two frames of yamux.
	maxBatch = 128<<10 - 64
)

// A write below smallWrite waits for others. After maxLonely of them have waited in vain, only one in gatherEvery does.
const (
	smallWrite  = 4 << 10
	maxLonely   = 8
	gatherEvery = 32
)

// batch holds the frames of one write. Each write costs a system call, and wakes the receiver.
type batch [maxBatch]byte

var freeBatches = sync.Pool{New: func() any { return new(batch) }}

type header struct {
	kind   byte
	offset uint64
	length uint32
}

func (h header) put(b []byte) {
	b[0] = h.kind
	binary.BigEndian.PutUint64(b[1:], h.offset)
	binary.BigEndian.PutUint32(b[9:], h.length)
}

func parseHeader(b []byte) header {
	return header{b[0], binary.BigEndian.Uint64(b[1:]), binary.BigEndian.Uint32(b[9:])}
}

// ErrMalformed is the reason why a stream ends when the other side violates the protocol.
var ErrMalformed = errors.New("the other end sent a malformed frame")

// Link delivers bytes in order until it breaks.
type Link interface {
	io.ReadWriter
	// Close ends the link after the bytes that were written.
	Close() error
	// Reset ends the link at once, which makes pending reads and writes fail.
	Reset() error
}

// progress is what one link has carried so far. Conn.mu guards it.
type progress struct {
	sent               uint64 // the offset of the next byte to send
	acked, granted     uint64 // from the last acknowledgment that was sent
	endSent, closeSent bool
	broken             bool
	lonely             int // small writes in a row that no other has joined; see gather
}

// Carry sends and receives the stream over a link until the link breaks or the stream is done. It
// ends the link, and returns its error. Only one call may be in progress.
func (c *Conn) Carry(link Link) error {
	var p progress
	var workers sync.WaitGroup
	stopped := make(chan struct{})
	workers.Go(func() {
		select {
		case <-stopped:
		case <-c.done:
			if c.Err() != nil {
				_ = link.Reset()
			}
		}
	})
	workers.Go(func() {
		if c.send(link, &p) != nil {
			_ = link.Reset()
		}
	})
	err := c.receive(link)
	if errors.Is(err, ErrMalformed) {
		c.Abort(err)
	}
	if err != nil {
		_ = link.Reset()
		c.mu.Lock()
		p.broken = true
		c.sendable.Broadcast()
		c.mu.Unlock()
	}
	close(stopped)
	workers.Wait()
	if err != nil {
		return err
	}
	return link.Close()
}

// send writes frames until the link or the stream ends.
func (c *Conn) send(w io.Writer, p *progress) error {
	for {
		b, size := c.nextBatch(p)
		if b == nil {
			return nil
		}
		_, err := w.Write(b[:size])
		freeBatches.Put(b)
		if err != nil {
			return err
		}
	}
}

// nextBatch waits until a frame is due, and returns as many as are due and fit. It returns nil if no
// more will be.
func (c *Conn) nextBatch(p *progress) (b *batch, size int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for !p.broken && !p.closeSent && c.err == nil {
		b = freeBatches.Get().(*batch)
		if size = c.fill(b, p); size > 0 {
			return b, size
		}
		freeBatches.Put(b) // an idle stream holds none
		c.sendable.Wait()
		c.gather(p)
	}
	return nil, 0
}

// gather lets other goroutines add to a small write. Go runs a woken goroutine before all others, so each of their
// writes would otherwise cost a system call. Yielding delays a single writer, so it becomes rare while it gains
// nothing. The caller holds c.mu, which is released meanwhile.
func (c *Conn) gather(p *progress) {
	end := c.out.end()
	if end <= p.sent || end-p.sent >= smallWrite {
		return
	}
	p.lonely++
	if p.lonely > maxLonely && p.lonely%gatherEvery != 0 {
		return
	}
	c.mu.Unlock()
	runtime.Gosched()
	c.mu.Lock()
	if c.out.end() > end {
		p.lonely = 0
	}
}

// fill puts the frames that are due into b, and returns their size. The caller holds c.mu.
func (c *Conn) fill(b *batch, p *progress) (size int) {
	for !p.closeSent && size+headerSize < maxBatch {
		frame := b[size:min(size+maxFrame, maxBatch)]
		h, due := c.nextFrame(p, frame[headerSize:])
		if !due {
			break
		}
		h.put(frame)
		size += headerSize
		if h.kind == kindData {
			size += int(h.length)
		}
	}
	return size
}

// nextFrame returns the frame that is due, if any, and copies its bytes to payload. The caller holds c.mu.
func (c *Conn) nextFrame(p *progress, payload []byte) (h header, due bool) {
	p.sent = max(p.sent, c.out.acked)
	switch {
	case c.peerClosed:
		p.closeSent = true
		return header{kind: kindClose}, true
	case p.granted < c.in.limit || p.acked/ackEvery < c.in.received/ackEvery:
		p.acked, p.granted = c.in.received, c.in.limit
		return header{kindAck, p.acked, uint32(p.granted - p.acked)}, true
	case p.sent < c.out.end():
		n := c.out.unacked.peek(payload, int(p.sent-c.out.acked))
		h = header{kindData, p.sent, uint32(n)}
		p.sent += uint64(n)
		c.out.sent = max(c.out.sent, p.sent)
		if c.out.sent == c.out.end() {
			c.writable.Broadcast() // see Flush
		}
		return h, true
	case c.out.ended && !p.endSent:
		p.endSent = true
		return header{kind: kindEnd, offset: p.sent}, true
	case c.closed:
		p.closeSent = true
		return header{kind: kindClose}, true
	}
	return header{}, false
}

// receive handles frames. It returns nil when the other end has closed the stream.
func (c *Conn) receive(r io.Reader) error {
	in := bufio.NewReaderSize(r, maxFrame)
	for {
		frame, err := in.Peek(headerSize)
		if err != nil {
			return err
		}
		h := parseHeader(frame)
		if h.kind == kindData {
			if h.length > maxFrame-headerSize {
				return fmt.Errorf("%w: it has %d bytes", ErrMalformed, h.length)
			}
			if frame, err = in.Peek(headerSize + int(h.length)); err != nil {
				return err
			}
		}
		if err := c.handle(h, frame[headerSize:]); err != nil || h.kind == kindClose {
			return err
		}
		_, _ = in.Discard(len(frame)) // they are in the buffer
	}
}

func (c *Conn) handle(h header, payload []byte) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err != nil {
		return c.err
	}
	switch h.kind {
	case kindData:
		return c.handleData(h.offset, payload)
	case kindAck:
		return c.handleAck(h.offset, uint64(h.length))
	case kindEnd:
		if h.offset != c.in.received {
			return fmt.Errorf("%w: the stream ends at %d, but %d bytes have arrived", ErrMalformed, h.offset, c.in.received)
		}
		c.in.ended = true
		c.readable.Broadcast()
	case kindClose:
		if !c.in.ended && !c.closed {
			return fmt.Errorf("%w: the stream is closed before its end", ErrMalformed)
		}
		c.peerClosed = true
		c.finish()
	default:
		return fmt.Errorf("%w: its kind is %q", ErrMalformed, h.kind)
	}
	return nil
}

func (c *Conn) handleData(offset uint64, data []byte) error {
	end := offset + uint64(len(data))
	if offset > c.in.received || end > c.in.limit {
		return fmt.Errorf("%w: bytes %d to %d were not expected", ErrMalformed, offset, end)
	}
	if end <= c.in.received {
		return nil // an earlier link has delivered them
	}
	if !c.closed {
		c.in.unread.append(data[c.in.received-offset:])
		c.readable.Broadcast()
	}
	if end/ackEvery > c.in.received/ackEvery {
		c.sendable.Signal()
	}
	c.in.received = end
	return nil
}

func (c *Conn) handleAck(offset, credit uint64) error {
	if offset > c.out.end() {
		return fmt.Errorf("%w: it acknowledges %d bytes of %d", ErrMalformed, offset, c.out.end())
	}
	if offset > c.out.acked {
		c.out.unacked.discard(int(offset - c.out.acked))
		c.out.acked = offset
	}
	c.out.limit = max(c.out.limit, offset+credit)
	c.writable.Broadcast()
	return nil
}
