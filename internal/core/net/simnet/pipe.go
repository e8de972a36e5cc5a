package simnet

import (
	"bytes"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meshnode/meshnode/internal/base/lifetime"
)

// window is how many bytes may be in flight in one direction before a writer blocks. libp2p's muxer
// sends at most this much unread data on one stream.
const window = 16 << 20

// pipe carries the bytes of one direction of a connection.
type pipe struct {
	net      *Net
	from, to int
	carried  *atomic.Int64

	wake chan struct{} // signals a blocked reader
	room chan struct{} // signals a blocked writer

	mu            sync.Mutex
	queue         []segment
	size          int       // bytes in queue
	free          time.Time // when the link finishes sending the queue
	last          time.Time // when the last segment arrives
	readDeadline  time.Time
	writeDeadline time.Time
	writeClosed   bool
	readClosed    bool
	eof           bool // the reader has reached EOF
}

// segment is a run of bytes that arrive together, or EOF.
type segment struct {
	data []byte
	end  bool
	at   time.Time
}

func newPipe(n *Net, from, to int) *pipe {
	return &pipe{net: n, from: from, to: to, carried: n.counter(from, to), wake: make(chan struct{}, 1), room: make(chan struct{}, 1)}
}

// wait blocks until a channel is ready or the earliest of the times has come. It ignores zero
// times.
func wait(poked, changed <-chan struct{}, times ...time.Time) {
	var first time.Time
	for _, t := range times {
		if !t.IsZero() && (first.IsZero() || t.Before(first)) {
			first = t
		}
	}
	var due <-chan time.Time
	if !first.IsZero() {
		timer := time.NewTimer(time.Until(first))
		defer timer.Stop()
		due = timer.C
	}
	select {
	case <-poked:
	case <-changed:
	case <-due:
	}
}

func expired(t, now time.Time) bool { return !t.IsZero() && !t.After(now) }

// write queues bytes, and waits only while the window is full.
func (p *pipe) write(b []byte) (int, error) {
	sent := 0
	for {
		p.mu.Lock()
		n, err := p.put(b[sent:], time.Now())
		by, full := p.writeDeadline, sent+n < len(b)
		p.mu.Unlock()
		sent += n
		if n > 0 {
			lifetime.Signal(p.wake)
		}
		if err != nil || !full {
			return sent, err
		}
		wait(p.room, nil, by)
	}
}

// put queues as much as there is room for.
func (p *pipe) put(b []byte, now time.Time) (int, error) {
	switch {
	case p.writeClosed:
		return 0, net.ErrClosed
	case expired(p.writeDeadline, now):
		return 0, os.ErrDeadlineExceeded
	case p.readClosed:
		return len(b), nil // the data is lost, and the writer does not learn of the close
	}
	b = b[:min(len(b), window-p.size)]
	if len(b) > 0 {
		p.append(segment{data: bytes.Clone(b)}, now)
	}
	return len(b), nil
}

// append queues a segment so that it arrives after all earlier ones.
func (p *pipe) append(s segment, now time.Time) {
	p.free, s.at = p.net.table().arrival(p.from, p.to, len(s.data), now, p.free, p.net.random)
	if s.at.Before(p.last) {
		s.at = p.last
	}
	p.last = s.at
	p.queue = append(p.queue, s)
	p.size += len(s.data)
	p.carried.Add(int64(len(s.data)))
}

// read waits for bytes.
func (p *pipe) read(b []byte) (int, error) {
	for {
		changed, stopped := p.net.stopped(p.from, p.to)
		p.mu.Lock()
		n, due, err := p.take(b, stopped, time.Now())
		by, more := p.readDeadline, len(p.queue) > 0 || p.readClosed
		p.mu.Unlock()
		if n > 0 || err != nil || len(b) == 0 {
			lifetime.Signal(p.room)
			if more {
				lifetime.Signal(p.wake) // for another reader
			}
			return n, err
		}
		wait(p.wake, changed, due, by)
	}
}

// take moves the bytes that have arrived into b, or returns when the next ones are due.
func (p *pipe) take(b []byte, stopped bool, now time.Time) (n int, due time.Time, err error) {
	switch {
	case p.readClosed:
		return 0, due, net.ErrClosed
	case expired(p.readDeadline, now):
		return 0, due, os.ErrDeadlineExceeded
	case p.eof:
		return 0, due, io.EOF
	case stopped || len(p.queue) == 0:
		return 0, due, nil
	}
	for len(p.queue) > 0 && n < len(b) {
		head := &p.queue[0]
		if head.at.After(now) || head.end {
			break
		}
		copied := copy(b[n:], head.data)
		n, p.size, head.data = n+copied, p.size-copied, head.data[copied:]
		if len(head.data) == 0 {
			p.drop()
		}
	}
	switch {
	case n > 0:
		return n, due, nil
	case p.queue[0].at.After(now):
		return 0, p.queue[0].at, nil
	}
	p.eof = p.queue[0].end
	return 0, due, io.EOF
}

// drop removes the first segment, and frees the queue's memory if it is empty.
func (p *pipe) drop() {
	p.queue[0] = segment{}
	if p.queue = p.queue[1:]; len(p.queue) == 0 {
		p.queue = nil
	}
}

// closeWrite queues EOF after all written data.
func (p *pipe) closeWrite() {
	p.mu.Lock()
	if !p.writeClosed {
		p.writeClosed = true
		if !p.readClosed {
			p.append(segment{end: true}, time.Now())
		}
	}
	p.mu.Unlock()
	lifetime.Signal(p.wake)
	lifetime.Signal(p.room)
}

// closeRead ends reading and discards the data in flight.
func (p *pipe) closeRead() {
	p.mu.Lock()
	p.readClosed, p.queue, p.size = true, nil, 0
	p.mu.Unlock()
	lifetime.Signal(p.wake)
	lifetime.Signal(p.room)
}

// hasEnded reports whether the reader has reached EOF.
func (p *pipe) hasEnded() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.eof
}

func (p *pipe) setReadDeadline(t time.Time) {
	p.mu.Lock()
	p.readDeadline = t
	p.mu.Unlock()
	lifetime.Signal(p.wake)
}

func (p *pipe) setWriteDeadline(t time.Time) {
	p.mu.Lock()
	p.writeDeadline = t
	p.mu.Unlock()
	lifetime.Signal(p.room)
}
