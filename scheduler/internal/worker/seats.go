package worker

import (
	"cmp"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/effect"
	"github.com/meshnode/meshnode/scheduler/internal/timing"
)

// Once enough nodes have reserved seats for an attempt, its coordinator awards the task to one of them.
// That node has the first rank. It asks the others for their seats, and starts the task when all are held.
const (
	// seatReservationTTL is how long a bid reserves a seat. It covers the other bids, the award and the
	// request for the seat, and two nodes' fetching the manifest.
	seatReservationTTL = 3*time.Second + timing.MaxTrip
	// seatAskEvery is how often the first rank's node repeats its requests, and SeatSilence is how long
	// it waits for an answer.
	seatAskEvery = protocol.PingEvery
	SeatSilence  = seatReservationTTL
	// seatTTL is how long a seat that is not in use outlasts the last request for it.
	seatTTL = 3 * SeatSilence
)

// jobTask identifies a task among those of all jobs.
type jobTask struct {
	job  protocol.CID
	task protocol.Key
}

// seating holds a worker's seats. Each is a workItem, which is queued, takes slots and resources, counts
// for fair share, and is stopped like any task. Only the first rank's is claimed.
//
// Invariants:
//   - A worker has at most one rank of a task, whatever the attempt.
//   - A seat is created only from a reservation. The seats of a node therefore fit on it together, and a
//     queued one never waits for another.
//   - The first rank starts only after every other node has answered that it holds its seat.
//   - A seat that is in use ends only through Ended. Any other ends by itself.
type seating struct {
	w    *Worker
	list []*seat
}

// seat is the room for one rank of an attempt on this node.
type seat struct {
	jobTask
	attempt uint64
	first   peer.ID   // the first rank's node, or "" if that is this one
	asked   time.Time // when the last request was received, or sent
	held    bool      // its workItem has left the queue
	inUse   bool      // the caller runs the rank
	idle    bool      // see SetSeatIdle
	lost    bool      // the attempt cannot start

	// These are set only for the first rank.
	coordinator peer.ID
	others      []otherSeat // from rank 1 on
}

// otherSeat is what the first rank's node knows of another seat.
type otherSeat struct {
	node    peer.ID
	granted bool // it is queued or held
	held    bool
	heard   time.Time
}

// awaitsAnswers reports whether the task is a first rank that may yet be refused a seat.
func (x *workItem) awaitsAnswers() bool {
	return x.seat != nil && slices.ContainsFunc(x.seat.others, func(o otherSeat) bool { return !o.granted })
}

// isIdle reports whether the task is a later rank that has finished.
func (x *workItem) isIdle() bool { return x.seat != nil && x.seat.idle }

// isClaimed reports whether this node answers for the task to its coordinators.
func (x *workItem) isClaimed() bool { return x.seat == nil || x.seat.first == "" }

func (s *seating) find(of jobTask) *seat {
	if at := slices.IndexFunc(s.list, func(st *seat) bool { return st.jobTask == of }); at >= 0 {
		return s.list[at]
	}
	return nil
}

// item returns the queued or running workItem of a seat, or nil.
func (s *seating) item(st *seat) *workItem {
	for _, list := range [][]workItem{s.w.running, s.w.queue} {
		if at := slices.IndexFunc(list, func(x workItem) bool { return x.seat == st }); at >= 0 {
			return &list[at]
		}
	}
	return nil
}

// has reports whether a rank of the task is reserved, seated or unreported here.
func (s *seating) has(of jobTask) bool {
	for _, r := range s.w.reserved {
		if r.seat == of {
			return true
		}
	}
	return s.find(of) != nil || slices.ContainsFunc(s.w.ending, func(x workItem) bool { return x.is(of.job, of.task) })
}

// add turns a reservation into a queued seat. It reports false if there is no such reservation, or the
// worker no longer accepts tasks.
func (s *seating) add(now time.Time, coordinator peer.ID, st *seat, x workItem) bool {
	w, id := s.w, reservation{coordinator, st.attempt}
	if w.reserved[id].seat != st.jobTask {
		return false
	}
	delete(w.reserved, id)
	if !w.accepts(0) {
		return false
	}
	x.job = st.job
	x.task = st.task
	x.seat = st
	x.queued = now
	w.enqueue(x)
	s.list = append(s.list, st)
	return true
}

// awarded makes this node the first rank of an attempt.
func (s *seating) awarded(now time.Time, from peer.ID, a *protocol.Award, needs protocol.Needs) []effect.Effect {
	st := &seat{jobTask: jobTask{a.Job, a.Tasks[0].Task}, attempt: a.Reservation, coordinator: from}
	for _, id := range a.Others {
		st.others = append(st.others, otherSeat{node: id, heard: now})
	}
	x := workItem{inputs: a.Tasks[0].Inputs, turn: a.Turn, needs: needs}
	if len(x.inputs) == 0 {
		x.inputs = a.Common
	}
	wellFormed := len(a.Tasks) == 1 && 1+len(a.Others) == needs.Ranks
	if !wellFormed || !s.add(now, from, st, x) {
		return s.w.returned(a.Job, a.Tasks)
	}
	return s.w.fill(now)
}

// SeatAsked answers the request of a first rank's node. The turn and the needs must come from the job's
// manifest.
func (w *Worker) SeatAsked(now time.Time, from peer.ID, m *protocol.Seat, turn protocol.Turn, needs protocol.Needs) []effect.Effect {
	w.expire(now)
	of := jobTask{m.Job, m.Task}
	st := w.seats.find(of)
	if st == nil {
		st = &seat{jobTask: of, attempt: m.Attempt, first: from, asked: now}
		if !w.seats.add(now, m.Coordinator, st, workItem{turn: turn, needs: needs}) {
			return []effect.Effect{RefuseSeat(from, m)}
		}
	}
	if st.first != from || st.attempt != m.Attempt {
		return []effect.Effect{RefuseSeat(from, m)}
	}
	st.asked = now
	out := w.fill(now)
	switch {
	case st.lost:
		return append(out, RefuseSeat(from, m))
	case st.held:
		return append(out, effect.Send{To: from, Message: st.message(protocol.SeatHeld)})
	}
	return append(out, effect.Send{To: from, Message: st.message(protocol.SeatQueued)})
}

// RefuseSeat returns the effect that refuses a request for a seat.
func RefuseSeat(to peer.ID, m *protocol.Seat) effect.Effect {
	return effect.Send{To: to, Message: &protocol.Seat{Job: m.Job, Task: m.Task, Attempt: m.Attempt, Step: protocol.SeatRefused}}
}

func (st *seat) message(step protocol.SeatStep) *protocol.Seat {
	return &protocol.Seat{Job: st.job, Task: st.task, Attempt: st.attempt, Step: step}
}

// SeatChanged handles any message about a seat other than a request.
func (w *Worker) SeatChanged(now time.Time, from peer.ID, m *protocol.Seat) []effect.Effect {
	st := w.seats.find(jobTask{m.Job, m.Task})
	if st == nil || st.attempt != m.Attempt || st.inUse {
		return nil
	}
	at := slices.IndexFunc(st.others, func(o otherSeat) bool { return o.node == from })
	switch {
	case m.Step == protocol.SeatFree && from == st.first, m.Step == protocol.SeatRefused && at >= 0:
		st.lost = true
	case at >= 0:
		st.others[at].heard = now
		st.others[at].granted = true
		st.others[at].held = m.Step == protocol.SeatHeld
	}
	return w.fill(now)
}

// sweep removes the seats that have ended, and those that are not in use and no longer wanted.
func (s *seating) sweep(now time.Time) (out []effect.Effect) {
	s.list = slices.DeleteFunc(s.list, func(st *seat) bool {
		x := s.item(st)
		if x != nil && (st.inUse || st.isWanted(now, x)) {
			return false
		}
		st.lost = true
		for _, o := range st.others {
			if !st.inUse && !o.held {
				out = append(out, effect.Noted{Job: st.job, What: "seat not granted", Task: st.task, Peer: o.node, Why: "its node refused or did not respond in time"})
			}
			out = append(out, effect.Send{To: o.node, Message: st.message(protocol.SeatFree)})
		}
		if x != nil {
			out = append(out, s.remove(now, x)...)
		}
		return true
	})
	return out
}

// isWanted reports whether a seat that is not in use may still be.
func (st *seat) isWanted(now time.Time, x *workItem) bool {
	if st.lost || x.leaving || x.dropped {
		return false
	}
	if st.first != "" {
		return now.Sub(st.asked) < seatTTL
	}
	return len(st.unreached(now)) == 0
}

// unreached returns the nodes of the other ranks that have been silent for too long.
func (st *seat) unreached(now time.Time) (nodes []peer.ID) {
	for _, o := range st.others {
		if now.Sub(o.heard) >= SeatSilence {
			nodes = append(nodes, o.node)
		}
	}
	return nodes
}

// remove deletes the workItem of a seat that was never used. The first rank's task goes back to its
// coordinator.
func (s *seating) remove(now time.Time, x *workItem) (out []effect.Effect) {
	w, st := s.w, x.seat
	if x.isClaimed() && !x.dropped {
		out = append(out, effect.GaveBack{Job: x.job, Tasks: []protocol.Key{x.task}, Unreached: st.unreached(now)})
	}
	w.pool.Release(x.grant)
	w.queue = slices.DeleteFunc(w.queue, func(x workItem) bool { return x.seat == st })
	w.running = slices.DeleteFunc(w.running, func(x workItem) bool { return x.seat == st })
	return out
}

// gather starts the first ranks whose seats are all held, and repeats the requests of the others.
func (s *seating) gather(now time.Time) (out []effect.Effect) {
	for _, st := range s.list {
		x := s.item(st)
		if x == nil || st.first != "" || st.inUse {
			continue
		}
		if st.held && !slices.ContainsFunc(st.others, func(o otherSeat) bool { return !o.held }) {
			st.inUse = true
			out = append(out, x.start(s.w.pool.Devices(x.grant)))
			continue
		}
		if now.Sub(st.asked) < seatAskEvery {
			continue
		}
		st.asked = now
		for _, o := range st.others {
			m := st.message(protocol.SeatAsk)
			m.Coordinator, m.Memory = st.coordinator, x.turn.Memory
			out = append(out, effect.Send{To: o.node, Message: m})
		}
	}
	return out
}

// Attempt returns the attempt of a task whose first rank has started on this node, which is self.
func (w *Worker) Attempt(self peer.ID, job protocol.CID, k protocol.Key) (protocol.Attempt, bool) {
	st := w.seats.find(jobTask{job, k})
	if st == nil || st.first != "" || !st.inUse {
		return protocol.Attempt{}, false
	}
	a := protocol.Attempt{ID: st.attempt, Nodes: []peer.ID{self}}
	for _, o := range st.others {
		a.Nodes = append(a.Nodes, o.node)
	}
	return a, true
}

// SetSeatIdle records that a later rank has finished, or has started again. The caller reports a finish before it tells
// the first rank's node.
//
// The seat stays in use until that node ends their stream, and the task's failure can arrive sooner. An idle seat is
// not live, so it does not reopen the job for a failure of its own attempt.
func (w *Worker) SetSeatIdle(job protocol.CID, k protocol.Key, idle bool) {
	w.seats.setIdle(jobTask{job, k}, idle)
}

// setIdle ignores the seat of a first rank, which is live until it has reported the task's end.
func (s *seating) setIdle(of jobTask, idle bool) {
	if st := s.find(of); st != nil && st.first != "" {
		st.idle = idle
	}
}

// FirstRank returns the first rank's node of a task that has started a rank here, or "".
func (w *Worker) FirstRank(self peer.ID, job protocol.CID, k protocol.Key) peer.ID {
	st := w.seats.find(jobTask{job, k})
	if st == nil || !st.inUse {
		return ""
	}
	return cmp.Or(st.first, self)
}

// ReturnAttempt stops a task whose first rank runs here, and returns it to its coordinator once it has
// ended. It does not count as a failure.
func (w *Worker) ReturnAttempt(job protocol.CID, k protocol.Key) []effect.Effect {
	at := slices.IndexFunc(w.running, func(x workItem) bool { return x.is(job, k) && x.seat != nil && x.isClaimed() })
	if at < 0 {
		return nil
	}
	w.running[at].leaving = true
	return []effect.Effect{effect.Stop{Job: job, Task: k}}
}

// UseSeat hands the caller a seat that this node holds for the first rank's node. It succeeds once for
// each seat, and returns what is reserved. A Stop effect means that the node wants the seat back. The
// caller reports the rank's end to Ended.
func (w *Worker) UseSeat(now time.Time, first peer.ID, job protocol.CID, k protocol.Key, attempt uint64) (effect.Start, bool) {
	st := w.seats.find(jobTask{job, k})
	if st == nil || st.first != first || st.attempt != attempt {
		return effect.Start{}, false
	}
	x := w.seats.item(st)
	unused := st.held && !st.inUse
	if x == nil || !unused || !st.isWanted(now, x) {
		return effect.Start{}, false
	}
	st.inUse = true
	return x.start(w.pool.Devices(x.grant)), true
}
