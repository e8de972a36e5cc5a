package cluster

import (
	"sync/atomic"
	"time"
)

// Clock tells the time for deadlines that all nodes must agree on. Durations are measured with
// package time instead. The zero value is the system clock.
type Clock struct {
	// Skew returns a simulated error of the system clock. It is nil outside tests.
	Skew func() time.Duration

	offset atomic.Int64
}

// Error returns the simulated error of the system clock.
func (c *Clock) Error() time.Duration {
	if c.Skew == nil {
		return 0
	}
	return c.Skew()
}

// Local returns the uncorrected time of this machine, which is what peers are told.
func (c *Clock) Local() time.Time { return time.Now().Add(c.Error()) }

// Now returns the local time, corrected if most peers agree that it is far off.
func (c *Clock) Now() time.Time { return c.Local().Add(c.Offset()) }

// Offset returns how far Now is ahead of Local.
func (c *Clock) Offset() time.Duration { return time.Duration(c.offset.Load()) }

// SetOffset sets the correction.
func (c *Clock) SetOffset(d time.Duration) { c.offset.Store(int64(d)) }
