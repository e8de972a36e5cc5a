package worker

import (
	"cmp"
	"time"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/timing"
)

// A worker queues small tasks in advance, so that no slot idles while the next task is on its way. It does so only
// behind short tasks, or those of the same job. A task would otherwise lose its place in the mesh's queue to a slot
// that may stay busy for days.
const (
	// leadTime is the worst-case delay, on a busy machine, until a free slot gets its next task. A
	// worker queues that much work in advance. For a distant coordinator it adds leadTrips round
	// trips: the receipt, offer, bid and award take half of one each, and a node is asked again
	// only when half of its queue is done.
	leadTime  = 100 * time.Millisecond
	leadTrips = 4
	// longTask is the run time from which a worker queues no tasks in advance. Such tasks are
	// better left with the coordinator, where any idle node can get them. The lead time for a
	// distant coordinator is added to it.
	longTask = 500 * time.Millisecond
	// maxAhead bounds the tasks that a worker queues in advance for each slot.
	maxAhead = protocol.MaxOfferBatch
)

// Capacity returns how many slots' worth of tasks may be running or queued on a node, given the
// tasks' estimated length and the round-trip time to the coordinator. If the length is unknown, one
// task may be queued, or two per slot if the coordinator is distant.
func Capacity(slots int, estimate, trip time.Duration) int {
	way := leadTrips * min(trip, timing.MaxTrip)
	switch {
	case estimate == 0 && trip > 0:
		return 3 * slots
	case estimate == 0:
		return slots + 1
	case estimate >= longTask+way:
		return slots
	}
	return slots * (1 + min(int((leadTime+way+estimate-1)/estimate), maxAhead))
}

// ahead returns the work, in slots, that would be served before a new task, and how long it will
// take.
func (w *Worker) ahead(now time.Time, t *protocol.Turn) (cores int, start time.Duration) {
	next := workItem{turn: *t}
	_, next.due = w.order.place(t)
	mean := w.took.Mean()
	var busy float64 // a time.Duration could overflow
	for i := range w.running {
		x := &w.running[i]
		if x.givesWay() {
			continue
		}
		tasks := 1 + len(x.then)
		cores += tasks * x.cores(w.slots)
		busy += float64(max(0, time.Duration(tasks)*cmp.Or(x.turn.Estimate, mean)-now.Sub(x.started))) * float64(x.cores(w.slots))
	}
	for i := range w.queue {
		if x := &w.queue[i]; x.compare(&next) <= 0 {
			cores += x.cores(w.slots)
			busy += float64(cmp.Or(x.turn.Estimate, mean)) * float64(x.cores(w.slots))
		}
	}
	held := w.reserved.slots() + w.CallSlots()
	cores += held
	busy += float64(mean) * float64(held)
	if cores < w.slots {
		return cores, 0
	}
	return cores, time.Duration(min(busy/float64(w.slots), float64(protocol.MaxEstimate)))
}

// mayQueue reports whether a ticket's tasks may wait in a worker's queue. Others are accepted only if they can start.
func (t *ticket) mayQueue() bool { return !t.large && !t.owner.scripts }

// queueRoom returns how many tasks of the ticket that is next in the forecast the queue can take.
func (f *forecast) queueRoom(t *ticket) int {
	if !t.mayQueue() || f.isQueueHeld(t) || !f.queueMoves(t) {
		return 0
	}
	ahead, _ := f.w.ahead(f.now, &t.turn)
	return max(0, t.capacity-ahead-f.served)
}

// isQueueHeld reports whether queued tasks of a ticket could take what an earlier ticket waits for.
func (f *forecast) isQueueHeld(t *ticket) bool {
	if t.builtin && f.w.waitlist.scripts == 0 { // they end soon, so they may delay a large task
		return f.smallWaiting
	}
	mayTakeHeldMemory := t.Memory > 0 && f.held != nil
	return f.slotsHeld || f.servedUnqueued || mayTakeHeldMemory
}

// queueMoves reports whether a queued task of a ticket would start soon, or wait only for its own job.
func (f *forecast) queueMoves(t *ticket) bool {
	if _, fits := f.find(t); fits || t.builtin {
		return true
	}
	for i := range f.w.running {
		x := &f.w.running[i]
		if x.yielded || x.lent || x.turn.Script {
			continue
		}
		isShort := x.turn.Estimate > 0 && Capacity(1, x.turn.Estimate, t.trip) > 1 && !x.isBuiltin()
		if isShort || x.job == t.of.job {
			return true
		}
	}
	return false
}

// takeQueued is like take for the room in the queue. It takes none before half of the queue is free, so that each
// message carries many tasks.
func (f *forecast) takeQueued(t *ticket) (taken int) {
	room := f.queueRoom(t)
	if room < (t.capacity-f.w.slots+1)/2 {
		return 0
	}
	taken = min(room, t.tasks)
	for range taken {
		f.accept(t.demand, t.limit)
	}
	f.served += taken
	return taken
}
