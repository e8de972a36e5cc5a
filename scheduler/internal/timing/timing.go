// Package timing holds the timeouts that several machines of package scheduler must agree on, and arithmetic on
// durations that cannot overflow. It has no shared state.
package timing

import (
	"math"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

// Times on which coordinators and workers must agree.
const (
	// BidWait is how long to wait for bids, in addition to the longest measured round-trip time to
	// the bidders. MaxTrip caps that round-trip time.
	BidWait = 150 * time.Millisecond
	MaxTrip = 2 * time.Second
	// FullWait is the maximum delay before a full node is asked again.
	FullWait = time.Second
	// SoonWait is how long a coordinator waits for the turn of a ticket with Soon before it asks again.
	SoonWait = 100 * time.Millisecond
	// RestEvery is how often a resting coordinator needs a periodic Tick. It is well below the life of a ticket.
	RestEvery = time.Second
)

// Average is the mean of durations.
type Average struct {
	sum time.Duration
	N   int
}

// Add adds a duration, which may come from a peer. The sum saturates, because an overflow would
// produce negative estimates that other nodes reject.
func (a *Average) Add(d time.Duration) {
	d = min(max(d, 0), protocol.MaxEstimate)
	a.sum += min(d, math.MaxInt64-a.sum)
	a.N++
}

// Sum returns the sum.
func (a Average) Sum() time.Duration { return a.sum }

// Mean returns the mean, or 0 if nothing was added.
func (a Average) Mean() time.Duration {
	if a.N == 0 {
		return 0
	}
	return a.sum / time.Duration(a.N)
}
