// Package backoff computes delays that double up to a limit, such as those between retries.
//
// It has no state, clock or randomness, so the scheduler's state machines may use it. A caller that wants
// jitter applies it to the result.
package backoff

import (
	"cmp"
	"math"
	"time"
)

// Policy describes a series of delays. For example, Policy{First: time.Second, Max: 5 * time.Second} gives
// 1s, 2s, 4s, 5s, 5s, and so on. No delay overflows, however long the series gets.
type Policy struct {
	First time.Duration // must be positive
	Max   time.Duration // zero means no limit
}

// Delay returns First doubled n times, up to Max. It suits a caller that counts its failures.
func (p Policy) Delay(n int) time.Duration {
	n = max(n, 0)
	if p.First > p.limit()>>n {
		return p.limit()
	}
	return p.First << n
}

// Next returns twice the previous delay, but at least First and at most Max. It suits a caller that stores
// its last delay: Next(0) is First, so a zero value starts the series.
func (p Policy) Next(previous time.Duration) time.Duration {
	if previous > p.limit()/2 {
		return p.limit()
	}
	return min(max(2*previous, p.First), p.limit())
}

func (p Policy) limit() time.Duration { return cmp.Or(p.Max, math.MaxInt64) }
