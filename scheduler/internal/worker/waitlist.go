package worker

import (
	"cmp"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/alloc"
	"github.com/meshnode/meshnode/scheduler/internal/effect"
	"github.com/meshnode/meshnode/scheduler/internal/timing"
)

// A task that finds no room stays with its coordinator, and each worker that could run it keeps a ticket
// on its waitlist. A worker serves tickets in order, and wakes the coordinator when a ticket's turn comes.
// The first node to have room therefore gets the task (the late binding of Ousterhout et al., "Sparrow",
// 2013). A script or a large task has room only where it can start, and a small task also in a queue that
// moves; see queue_room.go, and decision 37 in docs/design/decisions.md.
const (
	// A coordinator renews a ticket after renewPerPlace for each place on the waitlist, so that a long queue
	// causes little traffic.
	renewPerPlace = 250 * time.Millisecond
	maxRenew      = time.Minute
	// TicketLives is the number of those intervals for which a ticket lasts.
	TicketLives = 3
	// wakeEvery is how often a wake-up is repeated, and wakeTTL is how long a ticket then holds
	// resources for a coordinator that does not respond.
	wakeEvery = 100 * time.Millisecond
	wakeTTL   = timing.FullWait + 2*BidTTL
	// GatherFor is how long a node that has just become available collects tickets before it starts a program.
	// By then, every coordinator has noticed the node and made an offer.
	GatherFor = 2*timing.RestEvery + timing.FullWait/2
	// expirePerTicket spaces the searches for expired tickets, so that their cost does not grow with the list.
	expirePerTicket = 200 * time.Microsecond
)

// RenewAfter returns when a ticket in the given place is renewed. Where an earlier release takes part, only the
// tickets of scripts go by their place.
func RenewAfter(byPlace bool, place int) time.Duration {
	if !byPlace {
		return timing.FullWait
	}
	return max(timing.FullWait, time.Duration(min(place, int(maxRenew/renewPerPlace)))*renewPerPlace)
}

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

// isLarge reports whether a task needs more than the next free slot.
func (w *Worker) isLarge(d demand) bool {
	return d.cores > 1 || d.Exclusive() || d.Memory > min(w.memory/int64(w.slots), w.pool.FreeMemory()+w.preempt.memory())
}

// admit fills in how many tasks of an offer can be taken now, and the ticket with which the others wait.
func (w *Worker) admit(now time.Time, from peer.ID, o *protocol.Offer, d demand, bid *protocol.Bid) {
	l, script := &w.waitlist, o.Turn.Script
	l.noteOffer(now, o)
	t, known := w.ticketFor(now, from, o, d)
	if t == l.holder && !(t.large && t.holds) {
		l.holder = nil
	}

	f, at := w.forecastBefore(now, t)
	want := min(o.Tasks, f.fairCount(t, l.tickets[at:]))
	isRival := func(x *ticket) bool { return x != t && !x.owner.givesWay }
	if !script && t.large && slices.ContainsFunc(l.tickets[at:], isRival) { // jobs take turns
		want = 1
	}
	isHeldBack := w.holdsBack(now, t)
	if !isHeldBack { // otherwise its ticket must not count the room as taken
		queueRoom := min(want, f.queueRoom(t))
		starting, _ := f.take(t, want)
		bid.Tasks = max(starting, queueRoom)
	}
	mayUseSpare := t.builtin && !isHeldBack
	if bid.Tasks == 0 && mayUseSpare && w.spare.canBid() {
		bid.Tasks = 1
		bid.Start = leadTime // so that an idle node is preferred
	}

	waits := bid.Tasks == 0 || script && bid.Tasks < o.Tasks
	if known && !waits {
		l.drop(t)
	}
	if !waits || !known && !l.add(t) {
		return
	}
	if script || !t.large {
		t.tasks = o.Tasks - bid.Tasks
	}
	bid.Ticket = f.describe(t, at+1)
	bid.Ticket.Soon = f.isSoon(t, at+1)
	bid.Ticket.Renew = RenewAfter(script || !o.Turn.Submitted.IsZero(), at+1)
	t.until = now.Add(TicketLives*bid.Ticket.Renew + timing.MaxTrip)
}

// noteOffer records an offer. If one of the first has waited, the mesh has a queue already.
func (l *waitlist) noteOffer(now time.Time, o *protocol.Offer) {
	l.available = cmp.Or(l.available, now)
	isOldScript := o.Turn.Script && now.Sub(o.Turn.Submitted) > GatherFor
	if o.Waited || isOldScript {
		l.opens = l.available.Add(GatherFor)
	}
}

// holdsBack reports whether a ticket must wait whatever room there is.
func (w *Worker) holdsBack(now time.Time, t *ticket) bool {
	isGathering := !t.builtin && now.Before(w.waitlist.opens)
	return isGathering || w.suspects.holdBack(now, t) || w.parents.holdBack(t)
}

// forecastBefore returns the forecast after the tickets that precede t, and their number.
func (w *Worker) forecastBefore(now time.Time, t *ticket) (*forecast, int) {
	l := &w.waitlist
	w.rankTickets(now)
	at, f := l.placeOf(t), w.forecast(now)
	ordinary := min(at, len(l.ordinary()))
	f.serveAll(l.tickets[:ordinary])
	if t.owner.givesWay {
		f = f.leftover()
		f.serveAll(l.tickets[ordinary:at])
	}
	return f, at
}

// serveAll serves some tickets, other than those that are passed over.
func (f *forecast) serveAll(tickets []*ticket) {
	for i := 0; i < len(tickets) && !f.settled(); i++ {
		if t := tickets[i]; !f.passesOver(t) {
			f.serve(t)
		}
	}
}

// passesOver reports whether a ticket is not served now, even if there is room for it.
func (f *forecast) passesOver(t *ticket) bool {
	return f.w.waitlist.silent[t.coordinator] || f.w.suspects.holdBack(f.now, t) || f.w.parents.holdBack(t)
}

// ticketFor returns the ticket of an offer, and whether it is on the waitlist already. A ticket for other tasks of the
// job makes way for it, because a coordinator offers one stage at a time.
func (w *Worker) ticketFor(now time.Time, from peer.ID, o *protocol.Offer, d demand) (t *ticket, known bool) {
	l := &w.waitlist
	large := w.isLarge(d)
	builtin := len(o.Needs.Kinds) == 0 && !large && !o.Turn.Script
	t, known = l.byJob[ticketKey{o.Job, o.Turn.Script}]
	if known && (t.of.stage != o.Stage || t.builtin != builtin) {
		l.drop(t)
		known = false
	}
	if !known {
		t = &ticket{of: jobStage{o.Job, o.Stage}, tasks: 1, owner: ownerOf(&o.Turn), due: dueTime(now, &o.Turn), builtin: builtin}
		t.share = l.shareOf(t.owner)
		t.foreign = w.IsForeign != nil && w.IsForeign(from)
		t.priority = priorityOf(&o.Turn)
	}

	t.demand = d
	t.large = large
	t.holds = !o.HoldsElsewhere
	t.limit = o.Turn.Limit
	t.turn = o.Turn
	t.trip = max(0, o.Wait-BidTTL)
	t.capacity = Capacity(w.slots, o.Estimate, t.trip)
	t.coordinator = from
	t.offer = o.Reservation
	t.woken = time.Time{}
	return t, known
}

// serveWaitlist wakes the coordinators, and grants the leases, whose turn has come.
func (w *Worker) serveWaitlist(now time.Time) []effect.Effect {
	l := &w.waitlist
	l.slotsHeld = false
	w.preempt.leases = nil
	if len(l.tickets) == 0 || w.rests() {
		return nil
	}
	w.rankTickets(now)
	l.passes++
	f := w.forecast(now)
	out := f.wakeAll(l.ordinary())
	l.slotsHeld = f.slotsHeld || f.cores <= 0
	f.keepHolderFirst()
	out = append(out, w.spare.wake(now)...)
	if l.preemptible > 0 {
		f = f.leftover()
		out = append(out, f.wakeAll(l.tickets[len(l.ordinary()):])...)
		if l.holder == nil {
			f.keepHolderFirst()
		}
	}
	if l.leases > 0 {
		l.remove(func(t *ticket) bool { return t.lease != nil && t.lease.held() })
	}
	return out
}

// wakeAll is like serveAll, and acts on the tickets whose turn has come.
func (f *forecast) wakeAll(tickets []*ticket) (out []effect.Effect) {
	w, l, now := f.w, &f.w.waitlist, f.now
	for i, t := range tickets {
		if f.settled() {
			break
		}
		passedOver := l.silent[t.coordinator] || !w.accepts(t.turn.Depth) || w.holdsBack(now, t)
		if t.lease == nil && passedOver {
			continue
		}
		if t.seat != nil {
			out = append(out, f.watchSeat(t, i+1)...)
		}
		switch taken, g := f.serve(t); {
		case taken == 0:
		case t.lease != nil:
			if g, free := w.preempt.roomForLease(t, g); free {
				w.pool.Claim(g)
				t.lease.grant, t.lease.since = g, now
				out = append(out, effect.Granted{Slot: t.lease.id})
			}
		case now.Sub(t.woken) >= wakeEvery:
			out = append(out, effect.Send{To: t.coordinator, Message: t.wake(now)})
		}
	}
	return out
}

// keepHolderFirst records the ticket that holds room, if any.
func (f *forecast) keepHolderFirst() {
	if f.held == nil || len(f.starting) > 0 { // until the accepted tasks run, their owners rank too high
		return
	}
	l, t := &f.w.waitlist, f.held.by
	if t.seat != nil {
		l.setLead(t)
	} else {
		l.holder = t
	}
}

// wake returns the message that wakes a ticket's coordinator. The ticket expires soon unless that answers.
func (t *ticket) wake(now time.Time) *protocol.Bid {
	if t.woken.IsZero() {
		t.until = now.Add(wakeTTL)
	}
	t.woken = now
	return &protocol.Bid{Job: t.of.job, Reservation: t.offer, Wake: true}
}

// expire drops the tickets that were not renewed. If a coordinator has ignored a wake-up, its other
// tickets are passed over until it is heard from, or each would keep a slot idle in turn.
func (l *waitlist) expire(now time.Time) {
	if now.Sub(l.expired) < time.Duration(len(l.tickets))*expirePerTicket {
		return
	}
	l.expired = now
	l.remove(func(t *ticket) bool {
		hasExpired := t.lease == nil && !t.until.After(now)
		if hasExpired && !t.woken.IsZero() {
			l.silent[t.coordinator] = true
		}
		return hasExpired
	})
	l.forgetIdle()
	if len(l.tickets) == 0 {
		clear(l.silent)
	}
}

// heardFrom records a message from a coordinator, whose tickets are then served again.
func (l *waitlist) heardFrom(coordinator peer.ID) { delete(l.silent, coordinator) }

// awarded removes the ticket of the offer that an award answers.
func (l *waitlist) awarded(from peer.ID, a *protocol.Award) {
	l.heardFrom(from)
	for _, t := range l.ticketsOf(a.Job) {
		ofThisOffer := t.coordinator == from && t.offer == a.Reservation
		isSpent := len(a.Tasks) == 0 || !t.owner.scripts // that of a script stands for the tasks that the bid left out
		if ofThisOffer && isSpent {
			l.drop(t)
		}
	}
	if l.holder != nil && l.holder.of.job == a.Job && len(a.Tasks) > 0 {
		l.holder = nil
	}
}

// dropJob removes the tickets of a job.
func (l *waitlist) dropJob(job protocol.CID) {
	for _, t := range l.ticketsOf(job) {
		l.drop(t)
	}
}

// ticketsOf returns the tickets of a job, without a search through a long list.
func (l *waitlist) ticketsOf(job protocol.CID) []*ticket {
	both := []*ticket{l.byJob[ticketKey{job, true}], l.byJob[ticketKey{job, false}]}
	return slices.DeleteFunc(both, func(t *ticket) bool { return t == nil })
}

// Waiting reports whether the worker has tickets, seats or barred calls, or may have to preempt. The caller must then call
// Tick regularly, even if it knows of no open job.
func (w *Worker) Waiting() bool {
	waiting := len(w.waitlist.tickets) + len(w.seats.list) + len(w.calls.barred)
	return waiting > 0 || w.preempt.isContested()
}

// Usage returns the resources that running tasks and pool workers have reserved.
func (w *Worker) Usage() protocol.Usage { return w.pool.Usage() }
