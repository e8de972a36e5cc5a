// Package eventqueue carries closures from any goroutine to the one that owns some state.
package eventqueue

import (
	"context"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

const (
	// maxEvents bounds the loop's queue. Senders block when it is full.
	maxEvents = 1024
	// MaxPeerEvents bounds the queued messages of one peer: enough to keep the loop busy, and few
	// enough not to delay other peers. A faster peer blocks, its stream fills up, and its own outbox
	// drops the rest.
	MaxPeerEvents = 16
)

// Queue carries closures from other goroutines to a loop. It is safe for concurrent use.
//
// The closures of one goroutine run in the order in which it queued them. No peer has more than
// MaxPeerEvents in the queue, and no sender blocks once the loop has exited.
type Queue struct {
	events chan func(now time.Time)
	done   chan struct{} // closed when the loop has exited
	quotas sync.Map      // peer.ID -> chan struct{}; bounded by the members that the mesh remembers
}

// New returns an empty Queue.
func New() *Queue {
	return &Queue{events: make(chan func(time.Time), maxEvents), done: make(chan struct{})}
}

// Events returns the closures, which the loop must call in order.
func (q *Queue) Events() <-chan func(now time.Time) { return q.events }

// Close declares that the loop has exited.
func (q *Queue) Close() { close(q.done) }

// Do runs f in the loop and waits for it. It returns false if f did not run.
func (q *Queue) Do(ctx context.Context, f func(now time.Time)) bool {
	ran := make(chan struct{})
	event := func(now time.Time) {
		f(now)
		close(ran)
	}
	if !q.Post(ctx, event) {
		return false
	}
	select {
	case <-ran:
		return true
	case <-q.done:
		return false
	}
}

// Post queues f without waiting for it to run.
func (q *Queue) Post(ctx context.Context, f func(now time.Time)) bool {
	select {
	case q.events <- f:
		return true
	case <-ctx.Done():
		return false
	case <-q.done:
		return false
	}
}

// PostFrom is like Post for a peer's message. It blocks while that peer has too many in the queue,
// so a flood delays only its sender.
func (q *Queue) PostFrom(ctx context.Context, from peer.ID, f func(now time.Time)) bool {
	entry, known := q.quotas.Load(from)
	if !known {
		entry, _ = q.quotas.LoadOrStore(from, make(chan struct{}, MaxPeerEvents))
	}
	quota := entry.(chan struct{})
	select {
	case quota <- struct{}{}:
	case <-ctx.Done():
		return false
	case <-q.done:
		return false
	}
	ok := q.Post(ctx, func(now time.Time) { <-quota; f(now) })
	if !ok {
		<-quota
	}
	return ok
}
