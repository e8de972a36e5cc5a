package filetree

import (
	"time"

	"golang.org/x/sys/unix"
)

// The kernel stamps files with its own clock, even while a test runs in virtual time. Code that compares a stamp with
// the time of an event therefore uses these functions instead of package time.

// Now returns the time by the clock that stamps files.
func Now() time.Time {
	var now unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_REALTIME, &now) // this clock always exists
	return time.Unix(now.Unix())
}

// AwaitTick blocks its thread for a Tick of that clock, so that later writes get later stamps than earlier ones.
func AwaitTick() {
	for {
		if _, err := unix.Poll(nil, int(Tick.Milliseconds())); err != unix.EINTR {
			return
		}
	}
}
