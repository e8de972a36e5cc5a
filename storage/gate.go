package storage

import "sync"

// gate keeps a store open while calls are in progress. It is safe for concurrent use.
//
// Invariants:
//   - uses grows only under mu, and only before closed is set, so it never grows while shut waits.
//   - Once shut has returned, no call is in progress and none can begin.
type gate struct {
	mu     sync.Mutex
	closed bool
	uses   sync.WaitGroup
}

// enter admits a call, which must call leave when it ends. After shut, it returns ErrClosed.
func (g *gate) enter() (leave func(), err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closed {
		return nil, ErrClosed
	}
	g.uses.Add(1)
	return g.uses.Done, nil
}

// shut refuses further calls, and waits for those in progress.
func (g *gate) shut() {
	g.mu.Lock()
	g.closed = true
	g.mu.Unlock()
	g.uses.Wait()
}
