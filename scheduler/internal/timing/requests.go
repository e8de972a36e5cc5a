package timing

import "time"

// Timeouts shared by all machines that send requests.
const (
	// HedgeDelay is how long to wait for a node before asking another one as well. An RPC within a
	// region takes milliseconds, or tens of them on a busy machine, but the failure detector needs
	// more than a second to notice a hung node.
	HedgeDelay = 300 * time.Millisecond
	// HeartbeatTimeout replaces HedgeDelay for a node that sends heartbeats during a long request,
	// such as copying a large file. On a slow link they are seconds apart, and a copy to one more
	// node would slow it further. The failure detector reports a node that hangs meanwhile.
	HeartbeatTimeout = 10 * time.Second
	// ReplyTimeout is how long to wait for a node whose reply is not essential. A placement cannot
	// go on without its nodes; see silenceTimeout in package placement.
	ReplyTimeout = 2 * time.Second
)

// busyCopyRate is the speed of a copy between two overloaded nodes, in bytes per second.
const busyCopyRate = 8 << 20

// CopyHedgeDelay replaces HedgeDelay for copies of some size. A node that is busy with them sends its first
// heartbeat late, and a further copy would add to the load. So the wait is as long as that copy could take.
func CopyHedgeDelay(bytes int64) time.Duration {
	seconds := min(float64(bytes)/busyCopyRate, HeartbeatTimeout.Seconds())
	return max(HedgeDelay, time.Duration(seconds*float64(time.Second)))
}

// heartbeatTrips is the number of round trips allowed for the first heartbeat, which needs a new
// stream and may lose a packet.
const heartbeatTrips = 3

// PresumedSign returns the time of a presumed heartbeat from a node that is asked now and has the
// given round-trip time. That heartbeat expires as soon as the first real one is due. It must not
// last longer, because nearby nodes also seem distant on a busy machine, and one of them may be
// hung.
func PresumedSign(now time.Time, trip time.Duration) time.Time {
	return now.Add(min(0, HedgeDelay+heartbeatTrips*trip-HeartbeatTimeout))
}
