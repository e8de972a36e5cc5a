package load

import (
	"cmp"
	"time"
)

const (
	// promptMembers is the size of the largest region that hears of every change at once.
	promptMembers = 16
	// notableBytes is how much a store must grow or shrink for a larger region to hear of it.
	notableBytes = 16 << 20
	// Work counts as lasting through gaps of up to 1/gapDivisor of an interval.
	gapDivisor = 4
)

// damper hides the brief and small changes of a load in a large region. Every member receives every report, so a job
// that made all members report would cost the square of their number.
//
// More work is hidden until it has lasted for an interval, and less work never is. A node that seems too idle costs a
// coordinator one offer, and no thief asks it for its queue. One that seems too busy would not be used at all.
type damper struct {
	risen  time.Time // since when the node has had more work than it has reported, apart from brief gaps
	fallen time.Time // when the current gap began, or zero
}

// filter returns the load by which reports are paced, given the last reported one and the size of the region. If it
// hides more work, it also returns until when.
func (d *damper) filter(l, last Load, members int, now time.Time) (_ Load, until time.Time) {
	if members <= promptMembers {
		*d = damper{}
		return l, time.Time{}
	}
	if max(l.Bytes-last.Bytes, last.Bytes-l.Bytes) < notableBytes {
		l.Blocks, l.Bytes = last.Blocks, last.Bytes
	}

	if l.Running+l.Queued <= last.Running+last.Queued {
		d.fallen = cmp.Or(d.fallen, now)
		return l, time.Time{}
	}
	every := interval(members, typicalReport)
	wasIdle := !d.fallen.IsZero() && now.Sub(d.fallen) > every/gapDivisor
	if d.risen.IsZero() || wasIdle {
		d.risen = now
	}
	d.fallen = time.Time{}

	if until = d.risen.Add(every); !now.Before(until) {
		return l, time.Time{}
	}
	l.Running, l.Queued, l.FreeMemory = last.Running, last.Queued, last.FreeMemory
	return l, until
}
