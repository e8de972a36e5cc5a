package exchange

import (
	"sync"
	"time"
)

const (
	// slowestRate is the speed of the slowest link that is expected to work, in bytes per second.
	slowestRate = 16 << 10
	// A backlog of less than minBacklog delays no RPC beyond its timeout, and buffers hold no more than
	// maxBacklog.
	minBacklog = 2 * time.Second
	maxBacklog = time.Minute
)

// backlog estimates for how long recent transfers may still occupy the buffers of a slow link. It is a
// leaky bucket, and its zero value is empty.
type backlog struct {
	mu    sync.Mutex
	empty time.Time
}

// add records n bytes that were sent or received.
func (b *backlog) add(now time.Time, n int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.empty = now.Add(min(max(0, b.empty.Sub(now))+time.Duration(n)*time.Second/slowestRate, maxBacklog))
}

func (b *backlog) significant(now time.Time) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.empty.Sub(now) > minBacklog
}

// Congested reports whether this node has recently moved so much block data that an RPC may have to
// wait for it.
func (x *Exchange) Congested() bool { return x.backlog.significant(time.Now()) }
