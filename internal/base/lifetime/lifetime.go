// Package lifetime ties the goroutines of a node's services to the life of the node, and paces
// their loops.
//
// All methods are safe for concurrent use.
package lifetime

import (
	"context"
	"fmt"
	"iter"
	"sync"
	"time"

	"github.com/meshnode/meshnode/internal/base/disk"
)

// Group is a context and the goroutines that must exit before its owner releases its resources.
// Unlike a sync.WaitGroup, it accepts new goroutines while Wait is running.
type Group struct {
	ctx    context.Context // outlives every request, so it cannot be passed as an argument
	cancel context.CancelFunc

	mu      sync.Mutex
	idle    sync.Cond // signaled when running drops to zero
	running int
}

// NewGroup returns a group that has not been stopped.
func NewGroup() *Group {
	g := &Group{}
	g.ctx, g.cancel = context.WithCancel(context.Background())
	g.idle.L = &g.mu
	return g
}

// Context returns a context that is canceled by Stop.
func (g *Group) Context() context.Context { return g.ctx }

// Err returns an error that wraps disk.ErrClosed after Stop, and nil before.
func (g *Group) Err() error {
	if g.ctx.Err() != nil {
		return fmt.Errorf("%w: the node has stopped", disk.ErrClosed)
	}
	return nil
}

// Go runs f in a goroutine, even after Stop.
func (g *Group) Go(f func()) {
	g.mu.Lock()
	g.running++
	g.mu.Unlock()
	go func() {
		defer g.leave()
		f()
	}()
}

// Run runs a background service in a goroutine and passes it the group's context.
func (g *Group) Run(service func(context.Context)) { g.Go(func() { service(g.ctx) }) }

// Enter makes Wait wait for the calling goroutine until it calls leave. It fails after Stop.
func (g *Group) Enter() (leave func(), ok bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.ctx.Err() != nil {
		return nil, false
	}
	g.running++
	return g.leave, true
}

func (g *Group) leave() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.running--; g.running == 0 {
		g.idle.Broadcast()
	}
}

// Stop cancels the context.
func (g *Group) Stop() { g.cancel() }

// Wait returns when no goroutine of the group is running.
func (g *Group) Wait() {
	g.mu.Lock()
	defer g.mu.Unlock()
	for g.running > 0 {
		g.idle.Wait()
	}
}

// Sleep waits for d. It returns false if ctx is canceled first.
func Sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

// Await waits until ch is ready. It returns false if ctx is canceled first.
func Await(ctx context.Context, ch <-chan struct{}) bool {
	select {
	case <-ch:
		return true
	case <-ctx.Done():
		return false
	}
}

// Within waits until ch is ready. It returns false if d passes first.
func Within(d time.Duration, ch <-chan struct{}) bool {
	select {
	case <-ch:
		return true
	case <-time.After(d):
		return false
	}
}

// Signal wakes the receiver of a channel with a buffer of one. It never blocks.
func Signal(ch chan<- struct{}) {
	select {
	case ch <- struct{}{}:
	default:
	}
}

// Ticks yields the time once in every period, until ctx is canceled. Like a time.Ticker, it drops the
// ticks that a slow loop misses.
func Ticks(ctx context.Context, period time.Duration) iter.Seq[time.Time] {
	return func(yield func(time.Time) bool) {
		tick := time.NewTicker(period)
		defer tick.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case now := <-tick.C:
				if !yield(now) {
					return
				}
			}
		}
	}
}

// Poll calls done at once and then in every period, until it returns true. Poll returns false if ctx is
// canceled first.
func Poll(ctx context.Context, period time.Duration, done func() bool) bool {
	if done() {
		return true
	}
	for range Ticks(ctx, period) {
		if done() {
			return true
		}
	}
	return false
}

// Rest is like Sleep, but also ends when wake is ready.
func Rest(ctx context.Context, d time.Duration, wake <-chan struct{}) bool {
	select {
	case <-time.After(d):
	case <-wake:
	case <-ctx.Done():
		return false
	}
	return true
}

// Start runs each function in a goroutine. The function stop cancels their context and waits for them.
func Start(ctx context.Context, funcs ...func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	for _, f := range funcs {
		wg.Go(func() { f(ctx) })
	}
	return func() {
		cancel()
		wg.Wait()
	}
}

// IsClosed reports whether c is closed. Nothing must ever be sent on c.
func IsClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// maxCharged bounds the duration by which work earns a rest. A process that was stopped or suspended meanwhile
// would otherwise rest for a multiple of that absence.
const maxCharged = 30 * time.Second

// RestFor returns the pause that keeps repeated work to a share of the time, given how long one round took.
func RestFor(factor int, took time.Duration) time.Duration {
	return time.Duration(factor) * min(took, maxCharged)
}
