package meshfs

import (
	"sync"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

// maxLead is how far a logicalClock runs ahead of its node's clock at most. It ignores later times, which would
// otherwise spread from one wrong clock to every path.
const maxLead = time.Minute

// logicalClock dates the changes to the tree (Kulkarni et al., "Logical Physical Clocks", 2014). Each reading is
// later than the previous one, and than the last change to each path that the clock has observed.
//
// A restore goes by the times of the trash's items and marks, so those must be in the order of events even if the
// nodes' clocks differ. An operation therefore reads the time of an item after it has observed the path, and before
// it writes the path. That write carries a later reading, which the next operation observes. Creating a name also
// observes its directory, and a removal or a move ends by writing the directory that it has left.
//
// The clock has no effect on which write wins. It is safe for concurrent use.
type logicalClock struct {
	physical func() time.Time

	mu     sync.Mutex
	latest time.Time
}

func (c *logicalClock) now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	own := c.physical().Truncate(time.Microsecond) // as times are stored
	wasSetBack := c.latest.Sub(own) > maxLead
	if own.After(c.latest) || wasSetBack {
		c.latest = own
	} else {
		c.latest = c.latest.Add(time.Microsecond)
	}
	return c.latest
}

// observe advances the clock to the last change to a path, and returns the time of that change. It returns the zero
// time if stored is nil or too far ahead.
func (c *logicalClock) observe(stored *protocol.Entry) time.Time {
	if stored == nil {
		return time.Time{}
	}
	changed := time.UnixMicro(stored.Stamp.At) // an earlier release records nothing else
	if stored.File != nil && stored.File.Changed != 0 {
		changed = time.UnixMicro(stored.File.Changed)
	}
	if changed.Sub(c.physical()) > maxLead {
		return time.Time{}
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	if changed.After(c.latest) {
		c.latest = changed
	}
	return changed
}

// removalTime dates the items of one removal. They all get the time at which it began, unless it meets a path with a
// later change. The time then advances. It is safe for concurrent use.
type removalTime struct {
	clock *logicalClock

	mu sync.Mutex
	at time.Time
}

func newRemovalTime(clock *logicalClock) *removalTime {
	return &removalTime{clock: clock, at: clock.now()}
}

// after returns the time for an item whose path was last changed at some time, which the clock has observed. The
// result is never earlier than the previous one.
func (r *removalTime) after(changed time.Time) time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.at.After(changed) {
		r.at = r.clock.now()
	}
	return r.at
}
