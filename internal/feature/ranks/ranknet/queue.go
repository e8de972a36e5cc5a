package ranknet

import (
	"context"
	"sync"
	"time"

	"github.com/meshnode/meshnode/internal/base/frame"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/net/pipes"
)

const (
	// A queue takes a burst of up to maxQueue bytes. The queues of a rank with many peers share queueBudget.
	maxQueue    = 2 << 20
	queueBudget = 32 << 20
	// Once its oldest packet has waited for maxDelay, a queue takes only minQueue bytes. On a slow link, a longer
	// queue would only delay all connections and make them retransmit.
	minQueue = 256 << 10
	maxDelay = 50 * time.Millisecond
	// Packets of up to maxSmall bytes have a reserve, so that bulk data does not displace acknowledgments, new
	// connections and heartbeats.
	maxSmall     = 1500
	smallReserve = 128 << 10
)

// queue holds the frames that wait for one stream. It drops packets instead of blocking.
type queue struct {
	limit int           // for large packets
	ready chan struct{} // signaled when frames is not empty

	mu     sync.Mutex
	frames []byte
	since  time.Time // when the first of them was added
}

func newQueue(ranks int) *queue {
	return &queue{limit: min(maxQueue, queueBudget/ranks), ready: make(chan struct{}, 1)}
}

// add queues a copy of a packet, if there is room.
func (q *queue) add(now time.Time, p packet) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.frames) == 0 {
		q.since = now
	}
	limit := q.limit
	if len(p) <= maxSmall {
		limit += smallReserve
	} else if now.Sub(q.since) > maxDelay {
		limit = minQueue
	}
	if len(q.frames)+frame.HeaderSize+len(p) <= limit {
		q.frames = frame.Append(q.frames, framePacket, p)
		lifetime.Signal(q.ready)
	}
}

// take empties the queue, which then reuses the memory of spare.
func (q *queue) take(spare []byte) (frames []byte) {
	q.mu.Lock()
	defer q.mu.Unlock()
	frames, q.frames = q.frames, spare[:0]
	return frames
}

// drain writes the frames to a stream, until that fails or ctx ends.
func (q *queue) drain(ctx context.Context, to pipes.Stream) {
	var frames []byte
	for lifetime.Await(ctx, q.ready) {
		frames = q.take(frames)
		if _, err := to.Write(frames); err != nil {
			return
		}
		pipes.Flush(to)
	}
}
