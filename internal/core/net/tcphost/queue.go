package tcphost

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/meshnode/meshnode/internal/base/lifetime"
)

// The streams of a connection share two queues, and both are first in, first out: yamux's, of up to
// 4 MiB, and the socket's. A message would wait for seconds behind a file on a slow link. This file
// keeps yamux's queue short and unsent.go the socket's, so that bulk data waits in its writer instead.
// Neither limits the data in flight, which is left to TCP.

const (
	// streamBurst is how much a stream may queue before it waits for that to be sent. Messages rarely
	// add up to it.
	streamBurst = 16 << 10
	// maxPiece is the most that a stream queues at once.
	maxPiece = 256 << 10
	// maxQueueWait ends the wait on a stalled connection, so that the write can report a reset or its
	// deadline.
	maxQueueWait = time.Second
)

// ShortQueue starts yamux on c with newConn, and keeps each stream from queuing more than one large
// write.
func ShortQueue(c net.Conn, newConn func(net.Conn) (network.MuxedConn, error)) (network.MuxedConn, error) {
	q := &sendQueue{Conn: c}
	muxed, err := newConn(q)
	if err != nil {
		return nil, err
	}
	return &queuedConn{muxed, q}, nil
}

// sendQueue is the connection below yamux. It counts the bytes of stream data that enter and leave
// yamux's queue.
type sendQueue struct {
	net.Conn

	mu            sync.Mutex
	entered, left int64
	waiters       map[chan struct{}]int64 // each is closed when left reaches its value
}

func (q *sendQueue) Write(frame []byte) (int, error) {
	n, err := q.Conn.Write(frame)
	q.mu.Lock()
	defer q.mu.Unlock()
	if h := frameHeader(frame); h.isData() {
		q.left += h.length()
	}
	for ready, position := range q.waiters {
		if position <= q.left || err != nil {
			close(ready)
			delete(q.waiters, ready)
		}
	}
	return n, err
}

// add records that n bytes have entered the queue, and returns the position of their end.
func (q *sendQueue) add(n int) int64 {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.entered += int64(n)
	return q.entered
}

// wait returns when the bytes up to a position have left the queue, or after maxQueueWait.
func (q *sendQueue) wait(position int64) {
	q.mu.Lock()
	if position <= q.left {
		q.mu.Unlock()
		return
	}
	if q.waiters == nil {
		q.waiters = map[chan struct{}]int64{}
	}
	ready := make(chan struct{})
	q.waiters[ready] = position
	q.mu.Unlock()
	lifetime.Within(maxQueueWait, ready)
}

// queuedConn is the connection above yamux.
type queuedConn struct {
	network.MuxedConn
	queue *sendQueue
}

func (c *queuedConn) OpenStream(ctx context.Context) (network.MuxedStream, error) {
	return c.wrap(c.MuxedConn.OpenStream(ctx))
}

func (c *queuedConn) AcceptStream() (network.MuxedStream, error) {
	return c.wrap(c.MuxedConn.AcceptStream())
}

func (c *queuedConn) wrap(s network.MuxedStream, err error) (network.MuxedStream, error) {
	if err != nil {
		return nil, err
	}
	return &queuedStream{MuxedStream: s, queue: c.queue}, nil
}

// queuedStream is a stream that waits for its earlier writes.
type queuedStream struct {
	network.MuxedStream
	queue *sendQueue
	burst atomic.Int64 // bytes written since the last wait
	end   atomic.Int64 // the position in the queue of the last of them
}

func (s *queuedStream) Write(p []byte) (written int, err error) {
	for written < len(p) && err == nil {
		if s.burst.Load() >= streamBurst {
			s.queue.wait(s.end.Load())
			s.burst.Store(0)
		}
		var n int
		n, err = s.MuxedStream.Write(p[written:min(len(p), written+maxPiece)])
		written += n
		s.burst.Add(int64(n))
		s.end.Store(s.queue.add(n))
	}
	return written, err
}
