package lifetime

import (
	"context"
	"sync"
)

// Turn is a mutex for holders that wait for other nodes. Unlike with a sync.Mutex, a waiter can give up, and
// does not stop the clock of a test in virtual time. The zero value is free.
type Turn struct {
	once  sync.Once
	taken chan struct{}
}

// Take waits for the turn, and fails if ctx is canceled first. The caller calls release once.
func (t *Turn) Take(ctx context.Context) (release func(), err error) {
	t.once.Do(func() { t.taken = make(chan struct{}, 1) })
	select {
	case t.taken <- struct{}{}:
		return func() { <-t.taken }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}
