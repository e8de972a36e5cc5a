package scheduler

import (
	"maps"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

const (
	// maxSkew is the harmless difference between clocks. Expiry is measured in hours, and
	// synchronized clocks agree to within a second.
	maxSkew = 30 * time.Second
	// readingTTL is how long a peer's reported time counts. A node whose clock is wrong asks every
	// peer once a minute, and nodes that share work report it four times a second.
	readingTTL = 10 * time.Minute
	// overdueWait is how long a coordinator must be active before it may declare its job overdue.
	// By then the other coordinators have reported their time.
	overdueWait = 5 * time.Second
	// maxReadings bounds the peers whose clocks are remembered.
	maxReadings = 1024
	// agreedFor is how long a clock that was found to be right stays so, unless a peer disagrees. It spares a
	// coordinator from sorting all readings for each heartbeat.
	agreedFor = time.Second
)

// Clock provides the time for absolute deadlines, such as the expiry that another machine wrote
// into a job's manifest. A node whose clock is far off uses the median of its own clock and its
// peers' clocks, which no minority can move.
type Clock struct {
	peers  int // the number of live peers
	ahead  map[peer.ID]reading
	offset time.Duration // the correction in use
	judged time.Time     // when offset was computed
	logged bool          // whether the current skew has been logged
	own    time.Duration // see SetOwn
}

type reading struct {
	by time.Duration // how far the peer's clock is ahead of this node's
	at time.Time
}

// NewClock returns a Clock that follows the local clock.
func NewClock() *Clock { return &Clock{ahead: map[peer.ID]reading{}} }

// SetPeers sets the number of peers. Peers that have not reported a time are assumed to agree with
// this node, so a few wrong reports cannot form a majority.
func (c *Clock) SetPeers(n int) { c.peers = n }

// SetOwn makes the local clock run ahead of the times passed to the other methods. It exists for
// tests of clock skew.
func (c *Clock) SetOwn(ahead time.Duration) { c.own = ahead }

// Heard records the time that a peer has just reported. It returns a log message each time the
// local clock is newly found to be wrong.
func (c *Clock) Heard(now time.Time, from peer.ID, claimed time.Time) []Effect {
	if _, known := c.ahead[from]; claimed.IsZero() || !known && len(c.ahead) >= maxReadings {
		return nil
	}
	// Compare wall clock times, because a monotonic reading is only valid on this machine.
	by := claimed.Round(0).Sub(now.Add(c.own).Round(0))
	c.ahead[from] = reading{by, now}
	if agrees := c.offset == 0 && by.Abs() <= maxSkew; agrees && now.Sub(c.judged).Abs() < agreedFor {
		return nil
	}

	c.offset, c.judged = 0, now
	if m := c.median(now); m.Abs() > maxSkew {
		c.offset = m
	}
	if said := c.logged; c.offset == 0 || said {
		c.logged = said && c.offset != 0
		return nil
	}
	c.logged = true
	return []Effect{Noted{
		What: "this node's clock is wrong; using its peers' time for expiry", Peer: from, Why: "offset " + c.offset.Round(time.Second).String(),
	}}
}

// Plausible reports whether a peer's time fits its last reading, or without one, this node's clock.
// A message that has waited in a queue makes its sender's clock look late. So a time that is not
// plausible must be confirmed by a request, whose delay is known, before it is passed to Heard.
func (c *Clock) Plausible(now time.Time, from peer.ID, claimed time.Time) bool {
	ahead := claimed.Round(0).Sub(now.Add(c.own).Round(0))
	return claimed.IsZero() || (ahead-c.ahead[from].by).Abs() <= maxSkew/2
}

// median returns the median offset of the recent readings and the local clock. With an even count,
// it picks the middle value that is closer to zero: the local clock is right unless a majority
// disagrees.
func (c *Clock) median(now time.Time) time.Duration {
	maps.DeleteFunc(c.ahead, func(_ peer.ID, r reading) bool { return now.Sub(r.at) > readingTTL })
	all := append(c.Readings(now), 0)
	for len(all) <= min(c.peers, maxReadings) {
		all = append(all, 0)
	}
	slices.Sort(all)
	low, high := all[(len(all)-1)/2], all[len(all)/2]
	if low.Abs() <= high.Abs() {
		return low
	}
	return high
}

// Readings returns, in ascending order, how far the recently reported clocks are ahead of the local
// one.
func (c *Clock) Readings(now time.Time) []time.Duration {
	var out []time.Duration
	for _, r := range c.ahead {
		if now.Sub(r.at) <= readingTTL {
			out = append(out, r.by)
		}
	}
	slices.Sort(out)
	return out
}

// Offset returns the correction that is added to the local clock. It is 0 while that clock is
// accurate.
func (c *Clock) Offset() time.Duration { return c.offset }

// Now returns the corrected time. A nil Clock returns now.
func (c *Clock) Now(now time.Time) time.Time {
	if c == nil {
		return now
	}
	return now.Add(c.own + c.offset)
}

// jobClock tells the time against which a job's deadline and start times are compared.
type jobClock struct {
	plan *Plan
	role *role
	mesh *Clock // nil means the local clock
}

// SetClock sets the clock by which the job's deadlines are checked.
func (s *Steward) SetClock(c *Clock) { s.clock.mesh = c }

// at corrects a reading of the local clock.
func (c *jobClock) at(now time.Time) time.Time { return c.mesh.Now(now) }

// overdue reports whether the job should have ended by now.
func (c *jobClock) overdue(now time.Time) bool {
	until := c.plan.Manifest.RunUntil
	return !until.IsZero() && now.Sub(c.role.since) >= overdueWait && c.at(now).After(until)
}
