package worker

import (
	"time"

	"github.com/meshnode/meshnode/scheduler/internal/timing"
)

// While a node's slots turn over quickly, a ticket's turn comes sooner than an auction among other nodes would end. The
// worker says so in protocol.Ticket.Soon. The coordinator asks again after timing.SoonWait, in case the guess was wrong.
const (
	// soonWithin is the longest expected wait of such a ticket. It leaves a margin for a wrong estimate.
	soonWithin = timing.SoonWait / 2
	// turnoverWeight is the inverse of the latest task's weight in the moving average.
	turnoverWeight = 8
)

// turnover describes the tasks that have ended here lately.
type turnover struct {
	last time.Time     // the latest end
	mean time.Duration // a moving average of their run times
}

// ended records a task's run time. All long tasks count alike, so that the average soon forgets one.
func (t *turnover) ended(now time.Time, took time.Duration) {
	t.last = now
	t.mean += (min(took, timing.SoonWait) - t.mean) / turnoverWeight
}

// isSoon reports whether the turn of the ticket that is next in the forecast, in the given place, will come within
// soonWithin. It is false for an urgent ticket, because another node could meanwhile give a slot to a lower priority.
func (f *forecast) isSoon(t *ticket, place int) bool {
	w := f.w
	awaitsOnlySlot := t.mayQueue() && f.held == nil && !w.holdsBack(f.now, t)
	if !awaitsOnlySlot || w.waitlist.isUrgent(t) || f.now.Sub(w.turnover.last) > timing.SoonWait {
		return false
	}

	quickSlots := w.slots - w.CallSlots()
	for i := range w.running {
		if x := &w.running[i]; f.now.Sub(x.started) > soonWithin {
			quickSlots -= x.cores(w.slots)
		}
	}
	ahead := time.Duration(place+len(w.queue)) * w.turnover.mean
	return quickSlots > 0 && ahead <= time.Duration(quickSlots)*soonWithin
}

// isUrgent reports whether a ticket on the list has a higher priority than the default, or than the last ticket.
func (l *waitlist) isUrgent(t *ticket) bool {
	ordinary := l.ordinary()
	return t.priority > min(0, ordinary[len(ordinary)-1].priority)
}
