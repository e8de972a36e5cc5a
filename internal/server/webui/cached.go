package webui

import (
	"context"
	"sync"
	"time"

	"github.com/meshnode/meshnode/internal/base/lifetime"
)

const (
	// maxWait is how long a request waits for a fresh value before it gets the cached one. Listing
	// jobs takes seconds while a dead node is still being queried.
	maxWait = 300 * time.Millisecond
	// queryTimeout limits one query to the node.
	queryTimeout = 30 * time.Second
	// backoffFactor is the minimum interval between expensive queries, as a multiple of the last
	// one's duration.
	backoffFactor = 10
)

// querier runs queries in the background. A query may outlive the request that started it.
type querier struct {
	maxWait time.Duration
	all     *lifetime.Group
}

func newQuerier() *querier { return &querier{maxWait: maxWait, all: lifetime.NewGroup()} }

// start runs f in a goroutine. Its context is canceled on timeout or when the querier is closed.
func (a *querier) start(f func(context.Context)) {
	a.all.Run(func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, queryTimeout)
		defer cancel()
		f(ctx)
	})
}

// close cancels all queries and waits for them.
func (a *querier) close() {
	a.all.Stop()
	a.all.Wait()
}

// cached holds the latest result of one query.
type cached[T any] struct {
	interval  time.Duration
	expensive bool // the query involves other nodes
	query     func(context.Context) (T, error)

	mu    sync.Mutex
	value T
	err   error
	known bool          // value has been set
	next  time.Time     // earliest time of the next query
	began time.Time     // start of the query in progress
	busy  chan struct{} // closed when the query in progress ends; nil if there is none
}

// latest returns the value, refreshing it if it is older than the interval. If the refresh takes
// too long, it returns the previous value; known is false if there has never been one. The error is
// that of the last query.
func (w *cached[T]) latest(ctx context.Context, a *querier) (value T, known bool, err error) {
	w.mu.Lock()
	if w.busy == nil && !time.Now().Before(w.next) {
		w.busy = make(chan struct{})
		w.began = time.Now()
		a.start(w.refresh)
	}
	busy := w.busy
	w.mu.Unlock()
	if busy != nil {
		lifetime.Rest(ctx, a.maxWait, busy)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.value, w.known, w.err
}

// pendingFor returns how long the current query has been running, or 0 if there is none.
func (w *cached[T]) pendingFor() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.busy == nil {
		return 0
	}
	return time.Since(w.began)
}

func (w *cached[T]) refresh(ctx context.Context) {
	began := time.Now()
	value, err := w.query(ctx)
	took := time.Since(began)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.err = err
	if err == nil {
		w.value, w.known = value, true
	}
	w.next = began.Add(w.interval)
	if w.expensive {
		w.next = began.Add(max(w.interval, lifetime.RestFor(backoffFactor, took)))
	}
	close(w.busy)
	w.busy = nil
}
