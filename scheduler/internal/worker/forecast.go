package worker

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/alloc"
)

// forecast is what remains of a node after the work that it has accepted, and after the tickets that were
// passed to serve.
//
// The first large ticket that cannot start holds room: the forecast computes when it will fit, and lets a
// later ticket start only if that does not delay it. This is EASY backfilling (Lifka, "The ANL/IBM SP
// scheduling system", 1995).
type forecast struct {
	w     *Worker
	now   time.Time
	pool  *alloc.Pool
	cores int // may be negative

	served int // the slots that tickets have taken
	// servedUnqueued means that one of those must start at once, so that queued tasks would take its room.
	servedUnqueued bool

	withPreemptible bool // preemptible tasks take room in it; see leftover

	starting []tenant // the work that has been accepted or served, but does not run yet
	held     *heldRoom
	// smallWaiting means that a small ticket waits. It gets the next free slot, so no later one may hold room.
	smallWaiting bool
	// slotsHeld means that a ticket lacks only slots, which queued tasks would take first.
	slotsHeld   bool
	seats       int  // the tickets for seats that were served
	seatWaiting bool // one of them awaits its turn, or its other seats
}

// tenant is something that takes a part of the node until a known or estimated time.
type tenant struct {
	demand              // its Request counts until it has a grant
	grant   alloc.Grant // if it runs
	ends    time.Time
	limited bool // a time limit enforces ends
}

// heldRoom says when a ticket will fit, and what the node can spare then.
type heldRoom struct {
	by    *ticket
	at    time.Time
	pool  *alloc.Pool
	cores int
}

// forecast subtracts the running tasks, the queue and the open bids. The slots of pool calls count
// as free, because calls yield to a queued task. So does the room of preemptible tasks.
func (w *Worker) forecast(now time.Time) *forecast {
	f := &forecast{w: w, now: now, pool: w.pool.Clone(), cores: w.slots - w.calls.usedByProcesses()}
	for i := range w.running {
		if x := &w.running[i]; x.givesWay() {
			f.pool.Release(x.grant)
		} else {
			f.cores -= x.cores(w.slots)
		}
	}
	f.acceptPromised(false)
	return f
}

// acceptPromised subtracts the queue and the open bids: either the preemptible tasks among them, or the others.
func (f *forecast) acceptPromised(preemptible bool) {
	w := f.w
	for i := range w.queue {
		if x := &w.queue[i]; x.givesWay() == preemptible {
			f.accept(w.sizer.demandOfTask(x), x.turn.Limit)
		}
	}
	byNumber := func(a, b reservation) int { return cmp.Or(cmp.Compare(a.id, b.id), cmp.Compare(a.by, b.by)) }
	for _, id := range slices.SortedFunc(maps.Keys(w.reserved), byNumber) {
		if w.reserved[id].givesWay != preemptible {
			continue
		}
		for range w.reserved[id].tasks {
			f.accept(w.reserved[id].each, w.reserved[id].limit)
		}
	}
}

// accept subtracts a task, even if it does not fit yet.
func (f *forecast) accept(d demand, limit time.Duration) {
	f.cores -= d.cores
	f.pool.Earmark(d.Request)
	if len(f.starting) <= f.w.slots { // further ones change nothing
		f.starting = append(f.starting, tenant{demand: d, ends: f.now.Add(limit), limited: limit > 0})
	}
}

// take subtracts up to n of a ticket's tasks. It returns how many can start now, and the last one's grant.
func (f *forecast) take(t *ticket, n int) (taken int, last alloc.Grant) {
	for ; taken < n; taken++ {
		g, fits := f.find(t)
		if !fits {
			break
		}
		if h := f.held; h != nil && !h.outlasts(f.now, t) {
			h.cores -= t.cores
			h.pool.Claim(g)
		}
		f.accept(t.demand, t.limit)
		f.served += t.cores
		if !t.mayQueue() {
			f.servedUnqueued = true
		}
		last = g
	}
	return taken, last
}

// find returns the grant with which one of a ticket's tasks could start now. The task must not delay the
// holder: it must end in time, or else take only what the holder will not need.
func (f *forecast) find(t *ticket) (g alloc.Grant, fits bool) {
	if t.cores > 0 && t.cores > f.cores {
		return g, false
	}
	g, free := f.pool.Find(t.Request)
	h := f.held
	if !free || h == nil || h.outlasts(f.now, t) {
		return g, free
	}
	return g, t.cores <= h.cores && h.pool.Admits(g)
}

// outlasts reports whether a task that starts now must end before the holder starts.
func (h *heldRoom) outlasts(now time.Time, t *ticket) bool {
	return t.limit > 0 && !now.Add(t.limit).After(h.at)
}

// serve is like take for all tasks of a ticket. If some remain, later tickets must not starve them.
func (f *forecast) serve(t *ticket) (taken int, last alloc.Grant) {
	if t.seat != nil {
		f.serveSeat(t)
		return 0, last
	}
	if f.w.preempt.standsBy(t) {
		if g, fits := f.find(t); fits {
			return 1, g
		}
	}
	taken = f.takeQueued(t)
	if taken == 0 {
		taken, last = f.take(t, t.tasks)
	}
	switch {
	case taken == t.tasks:
	case !t.large:
		f.smallWaiting, f.slotsHeld = true, true
	case t.holds && f.canHold() && !f.w.parents.block(t.Request):
		_, free := f.pool.Find(t.Request)
		f.held = f.hold(t, time.Time{})
		f.slotsHeld = free
	}
	return taken, last
}

// canHold reports whether the next ticket could hold room.
func (f *forecast) canHold() bool { return f.held == nil && !f.smallWaiting }

// settled reports whether further tickets can neither start nor change anything.
func (f *forecast) settled() bool { return f.cores <= 0 && !f.canHold() && f.w.waitlist.leases == 0 }

// hold finds the earliest time, from notBefore on, at which a ticket fits. It fills an empty node with the
// tenants that stay longest, for as long as the ticket still fits beside them.
func (f *forecast) hold(t *ticket, notBefore time.Time) *heldRoom {
	h := &heldRoom{by: t, at: latest(f.now, notBefore), pool: f.pool.Empty(), cores: f.w.slots - t.cores}
	for _, x := range f.tenants() {
		if x.limited && !x.ends.After(notBefore) {
			continue
		}
		with := h.pool.Clone()
		with.Claim(x.grant)
		with.Earmark(x.Request)
		if _, fits := with.Find(t.Request); !fits || t.cores > 0 && x.cores > h.cores {
			h.at = latest(x.ends, notBefore)
			break
		}
		h.pool, h.cores = with, h.cores-x.cores
	}
	h.pool.Earmark(t.Request)
	return h
}

// tenants lists what takes the node, the last to end first. A task without a time limit is expected to run
// for as long again as it has so far. Pool workers exit when they are asked to.
func (f *forecast) tenants() []tenant {
	w, out := f.w, slices.Clone(f.starting)
	for i := range w.running {
		x := &w.running[i]
		if x.givesWay() && !f.withPreemptible {
			continue
		}
		left := f.now.Sub(x.started)
		if x.turn.Limit > 0 {
			left = max(0, x.turn.Limit-left)
		}
		out = append(out, tenant{demand{cores: x.cores(w.slots)}, x.grant, f.now.Add(left), x.turn.Limit > 0})
	}
	for _, id := range slices.Sorted(maps.Keys(w.leases)) {
		out = append(out, tenant{grant: w.leases[id].grant, ends: f.now})
	}
	out = append(out, tenant{cores: w.calls.usedByProcesses(), ends: f.now})
	slices.SortStableFunc(out, func(a, b tenant) int { return b.ends.Compare(a.ends) })
	return out
}

// describe tells a coordinator why the ticket that is next in the forecast waits.
func (f *forecast) describe(t *ticket, place int) *protocol.Ticket {
	out := &protocol.Ticket{Place: place, Lacks: f.pool.Lacks(t.Request)}
	if out.Lacks == "" && t.cores > f.cores {
		out.Lacks = "slots"
	}
	switch {
	case t.large && f.canHold() && !f.w.parents.block(t.Request):
		out.CanHold = true
		out.Start = min(f.hold(t, time.Time{}).at.Sub(f.now), protocol.MaxEstimate)
	case out.Lacks == "" && f.held != nil:
		out.Behind = f.held.by.of.job
	}
	return out
}
