package lifetime

import "sync"

// Broadcast tells any number of goroutines that some state has changed. The zero value is ready for use.
type Broadcast struct {
	mu   sync.Mutex
	next chan struct{} // nil without waiters
}

// Next returns a channel that the next Notify closes. A waiter must take it before it reads the state,
// or under the state's lock.
func (b *Broadcast) Next() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.next == nil {
		b.next = make(chan struct{})
	}
	return b.next
}

// Notify wakes all waiters.
func (b *Broadcast) Notify() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.next != nil {
		close(b.next)
		b.next = nil
	}
}
