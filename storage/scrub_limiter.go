package storage

import (
	"context"
	"time"
)

// scrubLimiter limits a reader's throughput.
type scrubLimiter struct {
	rate int64     // bytes per second; unlimited if not positive
	next time.Time // earliest time of the next read
}

// newScrubLimiter returns a scrubLimiter for a rate in bytes per second.
func newScrubLimiter(rate int64) scrubLimiter {
	return scrubLimiter{rate: rate, next: time.Now()}
}

// rateSlack is how far a reader may run ahead of the rate. Sleeping for each small block would cost
// more than reading it.
const rateSlack = 10 * time.Millisecond

// wait accounts for n bytes and sleeps as long as the rate requires.
func (p *scrubLimiter) wait(ctx context.Context, n int) error {
	if p.rate <= 0 {
		return ctx.Err()
	}
	// Idle time earns no credit, so reads never burst.
	ahead := max(time.Until(p.next), -rateSlack) + time.Duration(float64(n)/float64(p.rate)*float64(time.Second))
	p.next = time.Now().Add(ahead)
	if ahead < rateSlack {
		return ctx.Err()
	}
	select {
	case <-time.After(ahead):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
