package swim

import "time"

// A node that is starved of CPU reads answers late, and its peers may share its machine. It
// therefore waits longer before it accuses anyone, in proportion to how late its own timers fire.
// This is Lifeguard's local health, measured directly instead of by failed probes.

const (
	// lagFactor is how many times its worst recent lag a node adds to each timeout, up to maxSlack.
	lagFactor = 10
	maxSlack  = 20 * time.Second
	// A lag is remembered for at least lagWindow, and at most twice as long.
	lagWindow = 5 * time.Second
	// sleepThreshold is the lag that means the process was stopped or the machine slept.
	sleepThreshold = time.Second
)

// lagMeter tracks the worst recent delay of this node's timers. The zero value has seen none.
type lagMeter struct {
	began             time.Time // of the current window
	current, previous time.Duration
}

// add records that a timer fired late by lag.
func (m *lagMeter) add(lag time.Duration, now time.Time) {
	if now.Sub(m.began) >= lagWindow {
		m.previous = m.current
		m.current = 0
		m.began = now
	}
	m.current = max(m.current, lag)
}

// slack returns the time to add to each timeout.
func (m *lagMeter) slack() time.Duration {
	return min(lagFactor*max(m.current, m.previous), maxSlack)
}
