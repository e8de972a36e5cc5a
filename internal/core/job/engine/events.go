package engine

import (
	"context"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

const (
	// maxEvents bounds the loop's queue. Senders block when it is full.
	maxEvents = 1024
	// maxPeerEvents bounds the queued messages of one peer: enough to keep the loop busy, and few
	// enough not to delay other peers. A faster peer blocks, its stream fills up, and its own outbox
	// drops the rest.
	maxPeerEvents = 16
)

// eventQueue carries closures from other goroutines to the loop. It is safe for concurrent use.
//
// The closures of one goroutine run in the order in which it queued them. No peer has more than
// maxPeerEvents in the queue, and no sender blocks once the loop has exited.
type eventQueue struct {
	events chan func(now time.Time)
	done   chan struct{} // closed when the loop has exited
	quotas sync.Map      // peer.ID -> chan struct{}; bounded by the members that the mesh remembers
}

func newEventQueue() *eventQueue {
	return &eventQueue{events: make(chan func(time.Time), maxEvents), done: make(chan struct{})}
}

// do runs f in the loop and waits for it. It returns false if f did not run.
func (q *eventQueue) do(ctx context.Context, f func(now time.Time)) bool {
	ran := make(chan struct{})
	event := func(now time.Time) {
		f(now)
		close(ran)
	}
	if !q.post(ctx, event) {
		return false
	}
	select {
	case <-ran:
		return true
	case <-q.done:
		return false
	}
}

// post queues f without waiting for it to run.
func (q *eventQueue) post(ctx context.Context, f func(now time.Time)) bool {
	select {
	case q.events <- f:
		return true
	case <-ctx.Done():
		return false
	case <-q.done:
		return false
	}
}

// postFrom is like post for a peer's message. It blocks while that peer has too many in the queue,
// so a flood delays only its sender.
func (q *eventQueue) postFrom(ctx context.Context, from peer.ID, f func(now time.Time)) bool {
	entry, known := q.quotas.Load(from)
	if !known {
		entry, _ = q.quotas.LoadOrStore(from, make(chan struct{}, maxPeerEvents))
	}
	quota := entry.(chan struct{})
	select {
	case quota <- struct{}{}:
	case <-ctx.Done():
		return false
	case <-q.done:
		return false
	}
	ok := q.post(ctx, func(now time.Time) { <-quota; f(now) })
	if !ok {
		<-quota
	}
	return ok
}
