package storage

import (
	"sync"
	"sync/atomic"
)

// syncGroup merges concurrent flushes, as the group commit of a database does. For example, if ten callers arrive
// while a flush is running, one more flush serves them all. The zero value is ready to use.
//
// Invariant: a caller returns only after a flush that began after its call, because an earlier flush may have missed
// its writes.
type syncGroup struct {
	begun atomic.Int64 // the number of flushes that have begun

	mu  sync.Mutex // held during a flush
	err error      // of the last flush
}

// do returns the error of a flush that began after the call.
func (g *syncGroup) do(flush func() error) error {
	before := g.begun.Load()
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.begun.Load() == before {
		g.begun.Add(1)
		g.err = flush()
	}
	return g.err
}
