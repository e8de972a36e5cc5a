package scheduler

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/alloc"
)

// A large task needs more than one slot and that slot's share of memory. It is bound to a node only
// when it can start there (the late binding of Ousterhout et al., "Sparrow", 2013). Until then it
// stays with its coordinator, and each worker that could run it keeps a ticket on its waitlist. A
// worker serves tickets in order, and wakes the coordinator when a ticket's turn comes. The first
// node to have room therefore gets the task. See decision 37 in docs/design/decisions.md.
const (
	// ticketTTL is how long a ticket lasts without another offer. A coordinator asks a full node
	// again after fullWait.
	ticketTTL = 3*fullWait + maxTrip
	// wakeEvery is how often a wake-up is repeated, and wakeTTL is how long a ticket then holds
	// resources for a coordinator that does not respond.
	wakeEvery = 100 * time.Millisecond
	wakeTTL   = fullWait + 2*bidTTL
	// maxTickets bounds the waitlist. Further jobs get room only when no ticket wants it.
	maxTickets = 1024
)

// demand is what one task or pool worker takes from this node.
type demand struct {
	cores int
	alloc.Request
}

// jobStage identifies a stage among those of all jobs.
type jobStage struct {
	job   protocol.CID
	stage int
}

// ticket is a place on the waitlist, either for a stage's next task or for a pool worker.
type ticket struct {
	demand
	due time.Time // its arrival, shifted by its priority

	of          jobStage
	coordinator peer.ID
	offer       uint64 // the reservation number of the latest offer
	until       time.Time
	woken       time.Time

	lease *lease // if set, the ticket is a pool worker's, and does not expire
}

// demandOf returns what a task of a stage takes. It reserves at least the memory that the stage's
// tasks were seen to use, and at most all of the node's.
func (w *Worker) demandOf(of jobStage, needs *protocol.Needs, t *protocol.Turn) demand {
	d := demand{min(max(1, t.Cores), w.slots), alloc.RequestOf(needs)}
	d.Memory = min(max(t.Memory, w.peaks[of]), w.memory)
	return d
}

func (w *Worker) demandOfTask(x *workItem) demand {
	return w.demandOf(jobStage{x.job, x.task.Stage}, &x.needs, &x.turn)
}

// isLarge reports whether a task is bound late.
func (w *Worker) isLarge(d demand) bool {
	return d.cores > 1 || d.Exclusive() || d.Memory > w.memory/int64(w.slots)
}

// forecast is what remains of a node after the work that it has already accepted.
type forecast struct {
	pool      *alloc.Pool
	cores     int  // may be negative
	coresHeld bool // a ticket has set slots aside
}

// forecast subtracts the running tasks, the queue and the open bids. The slots of pool calls count
// as free, because calls yield to a queued task.
func (w *Worker) forecast() forecast {
	f := forecast{pool: w.pool.Clone(), cores: w.slots - w.reservedSlots() - w.processSlots()}
	for i := range w.running {
		f.cores -= w.running[i].cores(w.slots)
	}
	for i := range w.queue {
		d := w.demandOfTask(&w.queue[i])
		f.cores -= d.cores
		f.pool.Earmark(d.Request)
	}
	byNumber := func(a, b reservation) int { return cmp.Or(cmp.Compare(a.id, b.id), cmp.Compare(a.by, b.by)) }
	for _, id := range slices.SortedFunc(maps.Keys(w.reserved), byNumber) {
		for range w.reserved[id].tasks {
			f.pool.Earmark(w.reserved[id].each)
		}
	}
	return f
}

// serve subtracts a ticket from a forecast, and reports whether the ticket can start now.
//
// A ticket that cannot start sets aside what is free of its demand, or smaller tasks would starve
// it. That is unnecessary if the end of one running task would free enough.
func (w *Worker) serve(f *forecast, t *ticket) (alloc.Grant, bool) {
	g, ready := f.pool.Find(t.Request)
	ready = ready && (t.cores == 0 || t.cores <= f.cores)
	covers := func(x workItem) bool { return x.cores(w.slots) >= t.cores && w.pool.Covers(x.grant, t.Request) }
	if (ready || !slices.ContainsFunc(w.running, covers)) && f.pool.Earmark(t.Request) && t.cores > 0 {
		f.cores, f.coresHeld = f.cores-t.cores, true
	}
	return g, ready
}

// slotsHeld reports whether a ticket has set slots aside.
func (w *Worker) slotsHeld() bool {
	f := w.forecast()
	for _, t := range w.waitlist {
		w.serve(&f, t)
	}
	return f.coresHeld
}

// admit returns how many tasks of an offer the waitlist allows, given the number that the queue has
// room for. If that is none, the offer may get a ticket, which admit also reports.
func (w *Worker) admit(now time.Time, from peer.ID, o *protocol.Offer, d demand, room int) (tasks int, waits bool) {
	large := w.isLarge(d) || d.Memory > w.pool.FreeMemory()
	if !large && len(w.waitlist) == 0 {
		return room, false
	}
	t := &ticket{
		demand: d, due: now.Add(policyOffset(&o.Turn)), of: jobStage{o.Job, o.Stage}, coordinator: from, offer: o.Reservation, until: now.Add(ticketTTL),
	}
	at := slices.IndexFunc(w.waitlist, func(x *ticket) bool { return x.lease == nil && x.of == t.of })
	if at >= 0 {
		t.due = w.waitlist[at].due
		w.waitlist = slices.Delete(w.waitlist, at, at+1)
	} else {
		at = w.placeOf(t.due)
	}
	f := w.forecast()
	for _, ahead := range w.waitlist[:at] {
		w.serve(&f, ahead)
	}
	fit := f.pool.Count(d.Request, min(o.Tasks, f.cores/d.cores))
	switch {
	case large && at < len(w.waitlist): // jobs take turns
		tasks = min(fit, 1)
	case large:
		tasks = fit
	case len(o.Needs.Kinds) == 0: // built-in tasks, such as the last one of every job, end soon
		return room, false
	case f.coresHeld || d.Memory > 0:
		tasks = min(room, fit)
	default:
		tasks = room
	}
	// A small task needs a ticket only to get its turn among large ones.
	waits = tasks == 0 && len(w.waitlist) < maxTickets && (large || slices.ContainsFunc(w.waitlist, func(x *ticket) bool { return w.isLarge(x.demand) }))
	if waits {
		w.waitlist = slices.Insert(w.waitlist, at, t)
	}
	return tasks, waits
}

// placeOf returns the position of a new ticket, which follows those with the same due time.
func (w *Worker) placeOf(due time.Time) int {
	at, _ := slices.BinarySearchFunc(w.waitlist, due, func(t *ticket, due time.Time) int { return cmp.Or(t.due.Compare(due), -1) })
	return at
}

// serveWaitlist wakes the coordinators, and grants the leases, whose turn has come.
func (w *Worker) serveWaitlist(now time.Time) []Effect {
	if len(w.waitlist) == 0 || w.paused {
		return nil
	}
	var out []Effect
	f := w.forecast()
	for _, t := range w.waitlist {
		switch g, ready := w.serve(&f, t); {
		case !ready:
		case t.lease != nil:
			w.pool.Claim(g)
			t.lease.grant, t.lease.since = g, now
			out = append(out, Granted{t.lease.id})
		case now.Sub(t.woken) >= wakeEvery:
			if t.woken.IsZero() {
				t.until = now.Add(wakeTTL)
			}
			t.woken = now
			out = append(out, Send{To: t.coordinator, Message: &protocol.Bid{Job: t.of.job, Reservation: t.offer, Wake: true}})
		}
	}
	w.waitlist = slices.DeleteFunc(w.waitlist, func(t *ticket) bool { return t.lease != nil && t.lease.held() })
	return out
}

// dropTickets removes the matching tickets of jobs.
func (w *Worker) dropTickets(match func(*ticket) bool) {
	w.waitlist = slices.DeleteFunc(w.waitlist, func(t *ticket) bool { return t.lease == nil && match(t) })
}

// Waiting reports whether the waitlist has tickets. The caller must then call Tick regularly, even
// if it knows of no open job.
func (w *Worker) Waiting() bool { return len(w.waitlist) > 0 }

// Usage returns the resources that running tasks and pool workers have reserved.
func (w *Worker) Usage() protocol.Usage { return w.pool.Usage() }

// wakeUp handles a worker's message that a ticket's turn has come. The coordinator makes an offer at
// once, or returns the ticket if it has nothing to offer.
func wakeUp(s *Steward, now time.Time, from peer.ID, b *protocol.Bid) []Effect {
	delete(s.askAfter, from)
	out := s.Tick(now)
	if len(s.offers) == 0 {
		out = append(out, Send{To: from, Message: &protocol.Award{Job: s.plan.Job, Reservation: b.Reservation}})
	}
	return out
}
