package lifetime

import (
	"context"
	"sync"
)

// Locks is a set of mutexes, one for each name. The zero value is ready for use.
type Locks[N comparable] struct {
	mu   sync.Mutex
	held map[N]chan struct{} // closed on release
}

// Hold waits for the lock of a name.
func (l *Locks[N]) Hold(ctx context.Context, name N) (release func(), err error) {
	for {
		l.mu.Lock()
		if l.held == nil {
			l.held = map[N]chan struct{}{}
		}
		released, taken := l.held[name]
		if !taken {
			mine := make(chan struct{})
			l.held[name] = mine
			l.mu.Unlock()
			return func() {
				l.mu.Lock()
				delete(l.held, name)
				l.mu.Unlock()
				close(mine)
			}, nil
		}
		l.mu.Unlock()
		if !Await(ctx, released) {
			return nil, ctx.Err()
		}
	}
}
