package replica

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// readPause is the time without a read after which a reader counts as finished. One that has only stalled,
	// such as a pager, must not hold up the copies.
	readPause = time.Second
	// maxReadWait bounds the wait for a reader that is slow but steady.
	maxReadWait = 10 * time.Minute
)

// Reads tracks which DAGs this node's users are reading, so that copies can wait for them. The zero value is
// ready for use.
type Reads struct {
	mu      sync.Mutex
	active  map[protocol.CID]int // the reads in progress, by root; no entry is zero
	waiters []*readWaiter
}

type readWaiter struct {
	roots    map[protocol.CID]bool
	lastRead time.Time // when one last ended, or else when the wait began
}

// begin records a read below a root until the returned function is called.
func (r *Reads) begin(root protocol.CID) (end func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.active == nil {
		r.active = map[protocol.CID]int{}
	}
	r.active[root]++
	return func() { r.end(root) }
}

func (r *Reads) end(root protocol.CID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.active[root]--
	if r.active[root] == 0 {
		delete(r.active, root)
	}
	for _, w := range r.waiters {
		if w.roots[root] {
			w.lastRead = time.Now()
		}
	}
}

// AwaitEnd returns when none of the roots has been read for readPause, after maxReadWait, or when ctx is done.
func (r *Reads) AwaitEnd(ctx context.Context, roots []protocol.CID) {
	ctx, cancel := context.WithTimeout(ctx, maxReadWait)
	defer cancel()
	w := &readWaiter{roots: map[protocol.CID]bool{}, lastRead: time.Now()}
	for _, c := range roots {
		w.roots[c] = true
	}

	r.mu.Lock()
	r.waiters = append(r.waiters, w)
	r.mu.Unlock()

	for left := readPause; left > 0 && lifetime.Sleep(ctx, left); {
		left = r.pauseLeft(w)
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	r.waiters = slices.DeleteFunc(r.waiters, func(other *readWaiter) bool { return other == w })
}

// pauseLeft returns how much longer a waiter must wait if no further read begins.
func (r *Reads) pauseLeft(w *readWaiter) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	for root := range r.active {
		if w.roots[root] {
			return readPause
		}
	}
	return readPause - time.Since(w.lastRead)
}
