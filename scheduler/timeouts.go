package scheduler

import "time"

// backoff returns the first delay doubled n times, up to a limit. It stops doubling after eight
// times, so that it cannot overflow.
func backoff(first time.Duration, n int, limit time.Duration) time.Duration {
	return min(first<<min(n, 8), limit)
}
