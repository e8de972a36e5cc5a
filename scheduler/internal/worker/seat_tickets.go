package worker

import (
	"cmp"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/effect"
	"github.com/meshnode/meshnode/scheduler/internal/lists"
	"github.com/meshnode/meshnode/scheduler/internal/timing"
)

// A task with ranks needs a seat on each of several nodes at the same moment. It waits like any script,
// with a ticket on every node that could run it, and holds room on as many nodes as it has ranks. This
// file has the worker's side of that wait, and gang.go has the coordinator's.
//
// When the turn of such a ticket comes, it becomes the waitlist's lead and stays first. Fair share differs
// between nodes, so two jobs could each lead where the other waits. The one whose first turn came earlier
// therefore takes the lead from the other (the wound-wait of Rosenkrantz, Stearns and Lewis, "System level
// concurrency control for distributed database systems", 1978). A lead is only a place in a list, so losing
// it undoes nothing.
const (
	// maxSeatWakes bounds the tickets for seats that wake their coordinators. Otherwise each free slot
	// would be shown to every waiting job. Later tickets report when they are renewed.
	maxSeatWakes = 32
	// seatSettle is how long a seat that has just become free is not backfilled. The ranks of a job end
	// together, so the other seats may be about to report that they are free too.
	seatSettle = 250 * time.Millisecond
	// MinEndless is how long a task without a time limit runs before ranks stop counting on its end.
	MinEndless = 10 * time.Minute
)

// seatTicket is the part of a ticket that concerns a task with ranks.
type seatTicket struct {
	task     protocol.Key
	turn     time.Time // see protocol.SeatOffer
	stalled  bool
	backfill time.Time // when the task expects to have all of its seats

	standing
	pass       int // the pass over the waitlist in which standing was observed
	readySince time.Time
}

// standing is what a coordinator needs to hear of at once.
type standing struct{ ready, canHold, leads bool }

// observe records a ticket's standing, and reports whether it has improved.
func (s *seatTicket) observe(now time.Time, pass int, is standing) bool {
	was := s.standing
	if s.pass < pass-1 { // the last pass ended before this ticket
		was = standing{}
	}
	s.standing = is
	s.pass = pass
	if is.ready && !was.ready {
		s.readySince = now
		return true
	}
	mayNowHold := is.canHold && !was.canHold
	nowLeads := is.leads && !was.leads
	return mayNowHold || nowLeads
}

// seniority orders tickets for seats, the earliest first. It uses only what their coordinators tell every
// node, so all nodes agree on it.
func seniority(a, b *ticket) int {
	x, y := a.seat.turn, b.seat.turn
	return cmp.Or(
		cmp.Compare(b.priority, a.priority), lists.TrueFirst(!x.IsZero(), !y.IsZero()), x.Compare(y), a.due.Compare(b.due), cmp.Compare(a.of.job, b.of.job),
	)
}

// setLead makes a ticket, or none, the first of its priority.
func (l *waitlist) setLead(t *ticket) {
	if t != l.lead {
		l.lead = t
		slices.SortStableFunc(l.tickets, l.compare)
	}
}

// wound gives the lead to the most senior ticket that has had a turn on some node.
func (l *waitlist) wound() {
	lead := l.lead
	if lead == nil {
		return
	}
	for _, t := range l.tickets {
		if t.seat == nil || !t.holds || l.silent[t.coordinator] {
			continue
		}
		if !t.seat.turn.IsZero() && seniority(t, lead) < 0 {
			lead = t
		}
	}
	l.setLead(lead)
}

// isBlocked reports whether a rank does not fit beside the tasks that may never end. Those are services, and
// tasks without a time limit that have run for MinEndless and for half as long as the job has waited. Because
// that time grows, a succession of long tasks cannot starve the job.
func (f *forecast) isBlocked(t *ticket) bool {
	w, tooLong := f.w, max(MinEndless, f.now.Sub(t.due)/2)
	var endless []*workItem
	for i := range w.running {
		x := &w.running[i]
		if x.givesWay() {
			continue
		}
		if x.needs.Endless || x.turn.Limit == 0 && f.now.Sub(x.started) >= tooLong {
			endless = append(endless, x)
		}
	}
	if len(endless) == 0 {
		return false
	}
	pool, cores := w.pool.Empty(), w.slots
	for _, x := range endless {
		pool.Claim(x.grant)
		cores -= x.cores(w.slots)
	}
	_, free := pool.Find(t.Request)
	return !free || t.cores > cores
}

// offered renews the ticket of a task with ranks, and describes it in the bid. If the offer is for an
// attempt and the rank can start, it also reserves the seat.
func (s *seating) offered(now time.Time, from peer.ID, o *protocol.Offer, d demand, bid *protocol.Bid) {
	l := &s.w.waitlist
	l.noteOffer(now, o)
	t, known := s.w.ticketFor(now, from, o, d)
	if !known && !l.add(t) {
		return
	}
	if t.seat == nil {
		t.seat = &seatTicket{}
	}
	t.large = true
	t.seat.task, t.seat.turn, t.seat.stalled = o.Seat.Task, o.Seat.Turn, o.Seat.Stalled
	t.seat.backfill = now.Add(o.Seat.Backfill)
	if t == l.lead && !t.holds {
		l.setLead(nil)
	}
	f, at := s.w.forecastBefore(now, t)
	t.until = now.Add(TicketLives*RenewAfter(true, at+1) + timing.MaxTrip)
	t.seat.observe(now, l.passes, f.standingOf(t))
	bid.Ticket = f.describeSeat(t, at+1)
	if o.Seat.Attempt == 0 || !t.seat.ready || len(s.w.reserved) >= maxReservations {
		return
	}
	bid.Tasks = 1
	s.w.reserved[reservation{from, o.Seat.Attempt}] = room{
		owner: ownerOf(&o.Turn), cores: d.cores, tasks: 1, each: d, limit: o.Turn.Limit,
		until: now.Add(seatReservationTTL), seat: jobTask{o.Job, o.Seat.Task},
	}
}

// watchSeat wakes the coordinator of the ticket that is next in the forecast, if there is news for it.
func (f *forecast) watchSeat(t *ticket, place int) []effect.Effect {
	if f.seats >= maxSeatWakes {
		return nil
	}
	improved := t.seat.observe(f.now, f.w.waitlist.passes, f.standingOf(t))
	unanswered := !t.woken.IsZero()
	if !improved && !unanswered || f.now.Sub(t.woken) < wakeEvery {
		return nil
	}
	wake := t.wake(f.now)
	wake.Ticket = f.describeSeat(t, place)
	return []effect.Effect{effect.Send{To: t.coordinator, Message: wake}}
}

// standingOf returns the standing of the ticket that is next in the forecast.
func (f *forecast) standingOf(t *ticket) standing {
	l := &f.w.waitlist
	_, fits := f.find(t)
	ready := fits && !f.now.Before(l.opens) && !f.w.seats.has(jobTask{t.of.job, t.seat.task})
	return standing{ready: ready, canHold: f.canHoldSeat(t), leads: t == l.lead}
}

// canHoldSeat is like canHold. A job gets no first turn behind another job with ranks, even if that one
// holds room elsewhere. A wide job would otherwise always have a turn where a narrower one holds nothing.
func (f *forecast) canHoldSeat(t *ticket) bool {
	return f.canHold() && (!f.seatWaiting || !t.seat.turn.IsZero())
}

// serveSeat is like serve for a seat. It holds room even if it fits, because it waits for other nodes.
func (f *forecast) serveSeat(t *ticket) {
	f.seats++
	switch s := t.seat; {
	case t.holds && f.canHoldSeat(t) && !f.w.parents.block(t.Request):
		backfill := s.backfill
		if s.ready && f.now.Sub(s.readySince) < seatSettle {
			backfill = time.Time{}
		}
		_, f.slotsHeld = f.pool.Find(t.Request)
		f.held = f.hold(t, backfill)
	case s.ready && !t.woken.IsZero(): // until the coordinator has decided
		f.take(t, 1)
	}
	if !t.seat.stalled {
		f.seatWaiting = true
	}
}

// describeSeat is like describe. It estimates the start even if another ticket holds room.
func (f *forecast) describeSeat(t *ticket, place int) *protocol.Ticket {
	out := f.describe(t, place)
	out.Ready, out.CanHold, out.Leads = t.seat.ready, t.seat.canHold, t.seat.leads
	out.Blocked = !out.Ready && f.isBlocked(t)
	switch {
	case out.Ready:
		out.Start = 0
		if stops := f.w.preempt.quote(f.now, t.demand, 1); len(stops) > 0 {
			out.Stops = max(1, stops[0])
		}
	case !f.canHold():
		start := f.hold(t, time.Time{}).at
		if f.held != nil {
			start = latest(start, f.held.at.Add(f.held.by.limit))
		}
		out.Start = min(start.Sub(f.now), protocol.MaxEstimate)
	}
	return out
}

func latest(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
