package scheduler

import (
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/lists"
	"github.com/meshnode/meshnode/scheduler/internal/worker"
)

const (
	neverWound   mutation = "an earlier job does not take the turn of a later one"
	neverHold    mutation = "no node holds room for a job with ranks"
	seatsForever mutation = "the seats of a lost first rank do not expire"
	startAtOnce  mutation = "the first rank starts although a seat was refused"
	mixAttempts  mutation = "a node takes a rank while it runs that of an earlier attempt"
)

// simAttempt runs the ranks of an attempt in a batchSim, as a node does. Each rank has a stream to the first.
// It ends when either side ends, or after an outage of protocol.Grace.
type simAttempt struct {
	start Start
	id    uint64
	ranks []*simRank
	began time.Time // when all ranks had their seats
}

type simRank struct {
	node    peer.ID
	crashes int // of its host when it started
	runs    bool
	heard   time.Time // when its stream last worked
}

func (b *batchSim) isAlive(r *simRank) bool { return r.runs && b.hosts[r.node].crashes == r.crashes }

func (b *batchSim) deliverSeat(from, to peer.ID, m *protocol.Seat) {
	w, manifest := b.workers[to], b.jobs[m.Job].steward.plan.Manifest
	if m.Step == protocol.SeatRefused && b.mutation == startAtOnce {
		m.Step = protocol.SeatHeld
	}
	if m.Step != protocol.SeatAsk {
		b.perform(to, w.SeatChanged(b.now, from, m))
		return
	}
	if b.rng.Float64() < b.hostFailures { // few random faults would hit so short a phase
		b.interrupt(from, to)
	}
	b.perform(to, w.SeatAsked(b.now, from, m, TurnOf(manifest, m.Task.Stage, 0), NeedsOf(manifest, m.Task.Stage)))
	if st := worker.InspectSeat(w, m.Job, m.Task); st.Held {
		b.hosts[to].held = append(b.hosts[to].held, st.Attempt)
		if b.mutation == seatsForever {
			worker.ProlongSeat(w, m.Job, m.Task, b.now.Add(24*time.Hour))
		}
	}
}

// interrupt crashes a first rank's node, or pauses the node that it asks for a seat.
func (b *batchSim) interrupt(first, other peer.ID) {
	if b.rng.IntN(2) == 0 {
		b.crash(first, b.upTo(10*time.Second))
	} else {
		b.pause(other, b.upTo(10*time.Second))
	}
}

func (b *batchSim) mutateOffer(o *protocol.Offer) {
	switch {
	case o.Seat == nil:
	case b.mutation == neverWound:
		o.Seat.Turn = time.Time{}
	case b.mutation == neverHold:
		o.HoldsElsewhere = true
	}
}

// overlookRanks hides the seats that a node uses for other nodes' attempts, until the result is called.
func (b *batchSim) overlookRanks(on peer.ID) (restore func()) {
	if b.mutation != mixAttempts {
		return func() {}
	}
	return worker.HideUsedSeats(b.workers[on])
}

// beginAttempt starts a first rank, which then starts the others.
func (b *batchSim) beginAttempt(on peer.ID, e Start) {
	j := b.jobs[e.Job]
	seats, _ := b.workers[on].Attempt(on, e.Job, e.Task)
	if len(lists.AppendNew(nil, seats.Nodes...)) != j.ranks {
		b.violate("%d ranks start on the nodes %q", j.ranks, seats.Nodes)
		return
	}
	a := &simAttempt{start: e, id: seats.ID}
	for i, id := range seats.Nodes {
		if i > 0 && !slices.Contains(b.hosts[id].held, a.id) {
			b.violate("an attempt starts although node %s never held its seat", string(id))
		}
		a.ranks = append(a.ranks, &simRank{node: id, crashes: b.hosts[id].crashes, runs: i == 0, heard: b.now})
	}
	b.attempts = append(b.attempts, a)
	b.later(on, 2*time.Millisecond, func() { b.join(a) })
}

// join starts the other ranks in their seats.
func (b *batchSim) join(a *simAttempt) {
	e, first := a.start, a.ranks[0]
	if !first.runs {
		return
	}
	for _, r := range a.ranks[1:] {
		if b.talks(first.node, r.node) {
			restore := b.overlookRanks(r.node)
			_, r.runs = b.workers[r.node].UseSeat(b.now, first.node, e.Job, e.Task, a.id)
			restore()
			r.crashes = b.hosts[r.node].crashes
		}
		if !r.runs {
			b.perform(first.node, b.workers[first.node].ReturnAttempt(e.Job, e.Task))
			return
		}
		b.checkSlots(r.node)
	}
	j := b.jobs[e.Job]
	a.began, j.starts = b.now, append(j.starts, b.now)
	b.after(j.length, func() { b.watch(a) })
}

func (b *batchSim) watchAttempts() {
	for _, a := range b.attempts {
		b.watch(a)
	}
	b.attempts = slices.DeleteFunc(b.attempts, func(a *simAttempt) bool { return !slices.ContainsFunc(a.ranks, b.isAlive) })
}

// watch ends the ranks whose streams have ended, and the attempt if all ranks have finished.
func (b *batchSim) watch(a *simAttempt) {
	if a.began.IsZero() && b.isAlive(a.ranks[0]) {
		return
	}
	e, first := a.start, a.ranks[0]
	finished := b.isAlive(first) && b.runs(first.node) && b.now.Sub(a.began) >= b.jobs[e.Job].length
	for _, r := range a.ranks[1:] {
		talks := b.talks(first.node, r.node)
		timedOut := b.now.Sub(r.heard) >= protocol.Grace
		if talks && !timedOut {
			r.heard = b.now
		}
		ended := timedOut || talks && !(b.isAlive(first) && b.isAlive(r))
		if ended || !talks {
			finished = false
		}
		if ended && b.isAlive(r) && b.runs(r.node) {
			b.endRank(a, r)
		}
		if ended && b.isAlive(first) && b.runs(first.node) {
			b.perform(first.node, b.workers[first.node].ReturnAttempt(e.Job, e.Task))
		}
	}
	if finished {
		b.finishAttempt(a)
	}
}

// finishAttempt delivers a result, to which each node contributes what has run in its seat.
func (b *batchSim) finishAttempt(a *simAttempt) {
	e := a.start
	for _, r := range a.ranks {
		if st := worker.InspectSeat(b.workers[r.node], e.Job, e.Task); st.Attempt != a.id || !st.InUse {
			b.violate("the result of attempt %x has a part from the seat %+v", a.id, st)
		}
	}
	for _, r := range a.ranks[1:] {
		b.endRank(a, r)
	}
	a.ranks[0].runs = false
	b.succeed(a.ranks[0].node, e, b.now.Sub(a.began))
}

func (b *batchSim) endRank(a *simAttempt, r *simRank) {
	r.runs = false
	w, e := b.workers[r.node], a.start
	took := time.Duration(0)
	if !a.began.IsZero() {
		took = b.now.Sub(a.began)
	}
	b.later(r.node, b.upTo(20*time.Millisecond), func() {
		b.perform(r.node, w.Ended(b.now, e.Job, e.Task, took))
		w.Told(e.Job, e.Task)
	})
}

func (b *batchSim) stopRank(on peer.ID, of simTask) {
	for _, a := range b.attempts {
		for _, r := range a.ranks {
			if r.node == on && b.isAlive(r) && of == (simTask{a.start.Job, a.start.Task}) {
				b.endRank(a, r)
			}
		}
	}
}

// checkVacant checks that nothing is left on any node once all jobs have ended and all timeouts have passed.
func (b *batchSim) checkVacant() {
	b.advance(2*protocol.Grace + longestFault)
	for _, n := range b.nodes {
		w := b.workers[n.ID]
		running, queued := w.Load()
		if left := worker.Inspect(w); running+queued+left.Seats > 0 || left.HasLead {
			b.violate("node %s is left with %d tasks and %d seats", string(n.ID), running+queued, left.Seats)
		}
	}
}
