// Package worker decides which tasks run on one node, and when.
//
// [Worker] is the only machine, apart from the [Health] of a replica. Its parts are:
//
//   - Bids, and the life of a task: worker.go, claims.go, span.go, alone.go, yield.go, lend.go, drain.go,
//     decline.go, once.go, restart.go and replica*.go.
//   - The queue of small tasks: queue.go, queue_room.go, spare_slot.go and steal.go.
//   - The waitlist of all tasks that find no room: waitlist*.go, shares.go, forecast.go, turnover.go and memory.go.
//   - The seats of ranks: seats.go and seat_tickets.go.
//   - Preemptible scripts: preempt*.go.
//   - Slots for the calls of pools: call_slots.go and leases.go.
//   - What all of those hold: uses.go.
//
// These are pure machines, as in package scheduler. None is safe for concurrent use.
package worker

import (
	"cmp"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/alloc"
	"github.com/meshnode/meshnode/scheduler/internal/effect"
	"github.com/meshnode/meshnode/scheduler/internal/member"
	"github.com/meshnode/meshnode/scheduler/internal/timing"
)

// Timeouts and limits of a worker.
const (
	// BidTTL is how long a bid reserves room. It covers the coordinator's wait for other bids and
	// the delivery of the award.
	BidTTL = 2 * timing.BidWait
	// maxReservations bounds the open bids.
	maxReservations = 1024
	// maxQueue bounds the queued tasks.
	maxQueue = 4096
	// maxEnding bounds the finished tasks that are unreported because their results are still being
	// copied. At the limit, no more tasks start. All of them are claimed, and a heartbeat with too
	// many claims is rejected as a whole.
	maxEnding = 1024
)

// Worker decides which tasks run on this node, and when. It steals from other nodes when it is
// idle, and lets them steal from its own queue.
//
// A task that it accepts moves from queue to running to ending, or from queue to stolen. The later
// tasks of a span wait with the running one, and return to the queue if they are recalled. The node's
// heartbeats claim all of these, except those that it has returned.
type Worker struct {
	// IsForeign, if set, reports whether a coordinator is in another region. Its jobs wait for those of this region.
	IsForeign func(peer.ID) bool

	slots  int
	memory int64 // the bytes that tasks may reserve
	pool   *alloc.Pool
	sizer  sizer

	order   fairQueue
	queue   []workItem // see insert
	running []workItem
	ending  []workItem     // finished, but not yet reported to a coordinator
	stolen  []workItem     // stolen by a thief that may not have told the coordinators yet
	took    timing.Average // the run times of the tasks that ended here
	begun   begunTasks

	reserved reservations
	exits    uint64 // numbers the rooms that are kept for replicas
	waitlist waitlist
	turnover turnover
	calls    callSlots
	seats    seating
	preempt  preemption
	suspects suspects
	parents  parents
	spare    spareSlot
	leases   map[uint64]*lease
	thief    thief
	lifeline []lifeline

	declined declinedJobs
	draining bool   // it accepts no more tasks
	stopping bool   // with draining: not even subtasks
	paused   bool   // it accepts no tasks or calls until Resume
	held     bool   // likewise until the end of a restart; see Hold
	full     string // the reason that there is no space for results, or ""
}

type reservation struct {
	by peer.ID
	id uint64
}

type room struct {
	owner    owner
	cores    int // of all its tasks
	tasks    int
	each     demand
	limit    time.Duration // of each task
	until    time.Time
	givesWay bool         // it is for preemptible scripts
	seat     jobTask      // if it is for a rank
	service  protocol.CID // if it is kept for a replica
}

// reservations holds the room that a worker has promised in its open bids, or keeps for replicas. There are at most
// maxReservations, and each ends with its award or expires.
type reservations map[reservation]room

// slots returns the slots that the bids reserve, other than for preemptible scripts.
func (rs reservations) slots() int {
	n := 0
	for _, r := range rs {
		if !r.givesWay {
			n += r.cores
		}
	}
	return n
}

func (rs reservations) expire(now time.Time) {
	maps.DeleteFunc(rs, func(_ reservation, r room) bool { return !r.until.After(now) })
}

// NewWorker returns a Worker with the given number of slots and bytes of memory for tasks.
func NewWorker(slots int, memory int64, rng *rand.Rand) *Worker {
	return NewWorkerWith(protocol.Needs{Cores: slots, Memory: memory}, rng)
}

// NewWorkerWith returns a Worker for a node with the given slots, memory, GPUs and named resources.
func NewWorkerWith(has protocol.Needs, rng *rand.Rand) *Worker {
	w := &Worker{
		slots: has.Cores, memory: has.Memory, pool: alloc.New(has), sizer: newSizer(has),
		order: newFairQueue(has.Cores), begun: begunTasks{},
		reserved: reservations{}, waitlist: newWaitlist(), leases: map[uint64]*lease{}, thief: thief{rng: rng},
	}
	w.seats.w = w
	w.preempt.w = w
	w.suspects.w = w
	w.parents.w = w
	w.spare.w = w
	return w
}

// Offered replies to an offer with a bid. The argument missing is the number of input bytes that
// this node lacks, and refusal, if set, is the reason that it cannot run the tasks.
func (w *Worker) Offered(now time.Time, from peer.ID, o *protocol.Offer, missing int64, refusal string) []effect.Effect {
	w.expire(now)
	w.waitlist.heardFrom(from)
	refusal = cmp.Or(refusal, w.suspects.refusal(now, &o.Turn))
	if d, ok := w.declined[o.Job]; ok {
		refusal = d.why
	}
	if w.full != "" {
		refusal = w.full
	}
	if w.held {
		refusal = restartRefusal
	}
	if w.paused {
		refusal = member.PauseRefusal
	}
	if w.parents.drainBars(o.Turn.Depth) {
		refusal = member.DrainRefusal
	}
	d := w.sizer.demandOf(jobStage{o.Job, o.Stage}, &o.Needs, &o.Turn)
	bid := &protocol.Bid{Job: o.Job, Reservation: o.Reservation, Missing: missing, Refusal: refusal, Free: w.Free()}
	bid.Full = refusal != "" && refusal == w.full
	if o.Seat != nil && o.Seat.Attempt != 0 {
		bid.Reservation = o.Seat.Attempt
	}
	if refusal == "" && o.Seat != nil {
		w.seats.offered(now, from, o, d, bid)
		return []effect.Effect{effect.Send{To: from, Message: bid}}
	}
	if refusal == "" && w.bidKeptRoom(now, o.Job, d) {
		bid.Tasks = 1
		return []effect.Effect{effect.Send{To: from, Message: bid}}
	}
	if refusal == "" && len(w.reserved) < maxReservations {
		_, bid.Start = w.ahead(now, &o.Turn)
		w.admit(now, from, o, d, bid)
		if !o.Turn.Preemptible {
			bid.Stops = w.preempt.quote(now, d, bid.Tasks)
		}
		if len(bid.Stops) > 0 && bid.Free.Cores < d.cores { // a coordinator of an earlier release reads only this
			bid.Start = max(bid.Start, preemptAfter)
		}
		if bid.Tasks == 0 && bid.Ticket != nil {
			bid.Start = max(bid.Start, timing.FullWait) // the coordinator need not ask sooner, because it will be woken
		}
	} else if refusal != "" {
		w.waitlist.dropJob(o.Job)
	}
	if bid.Tasks > 0 {
		w.reserved[reservation{from, o.Reservation}] = room{
			owner: ownerOf(&o.Turn), cores: bid.Tasks * d.cores, tasks: bid.Tasks, each: d, limit: o.Turn.Limit,
			until: now.Add(max(BidTTL, min(o.Wait, BidTTL+timing.MaxTrip))), givesWay: givesWay(&o.Turn),
		}
	}
	return []effect.Effect{effect.Send{To: from, Message: bid}}
}

// Free returns the slots and memory that running tasks and calls do not use.
func (w *Worker) Free() protocol.Needs {
	return protocol.Needs{Cores: max(0, w.slots-w.UsedSlots()), Memory: w.pool.FreeMemory()}
}

// UsedSlots returns the slots that running tasks and calls take.
func (w *Worker) UsedSlots() int {
	cores := w.CallSlots()
	for i := range w.running {
		cores += w.running[i].cores(w.slots)
	}
	return cores
}

func (w *Worker) expire(now time.Time) {
	w.reserved.expire(now)
	w.declined.expire(now)
	w.waitlist.expire(now)
	w.stolen = slices.DeleteFunc(w.stolen, func(x workItem) bool { return !x.until.After(now) })
	w.lifeline = slices.DeleteFunc(w.lifeline, func(l lifeline) bool { return !l.until.After(now) })
}

// Awarded queues the tasks of an award, even if its reservation has expired, because refusing them
// would only delay them. The function needs returns a task's requirements, which a thief must meet.
func (w *Worker) Awarded(now time.Time, from peer.ID, a *protocol.Award, needs func(protocol.Key) protocol.Needs) []effect.Effect {
	w.waitlist.awarded(from, a)
	if len(a.Tasks) > 0 {
		if n := needs(a.Tasks[0].Task); n.Ranks > 0 {
			return w.seats.awarded(now, from, a, n)
		}
	}
	w.reserved.awarded(from, a)
	if !w.accepts(a.Turn.Depth) {
		return w.returned(a.Job, a.Tasks)
	}
	return w.take(now, a.Job, a.Tasks, a.Common, a.Turn, needs)
}

func (w *Worker) take(
	now time.Time, job protocol.CID, tasks []protocol.Awarded, common []protocol.Input, turn protocol.Turn, needs func(protocol.Key) protocol.Needs,
) []effect.Effect {
	here, fresh := w.tasksOf(job), make(map[protocol.Key]bool, len(tasks))
	w.queue = slices.Grow(w.queue, min(len(tasks), maxQueue))
	for _, t := range tasks {
		if here[t.Task] || len(w.queue) >= maxQueue || w.begun[job][t.Task] {
			continue
		}
		here[t.Task], fresh[t.Task] = true, true
		x := workItem{job: job, task: t.Task, inputs: t.Inputs, turn: turn, needs: needs(t.Task), queued: now}
		if x.needs.Ranks > 0 { // it must not start without seats
			continue
		}
		if len(x.inputs) == 0 {
			x.inputs, x.commonInputs = common, true
		}
		w.enqueue(x)
	}
	out := append(w.fill(now), w.feedLifelines(now)...)
	fetch := effect.Fetch{Job: job}
	for i := range w.queue {
		if x := &w.queue[i]; x.job == job && fresh[x.task] {
			fetch.Tasks = append(fetch.Tasks, protocol.Awarded{Task: x.task, Inputs: x.inputs})
		}
	}
	if len(fetch.Tasks) > 0 {
		out = append(out, fetch)
	}
	return out
}

// enqueue gives a task its place in the queue.
func (w *Worker) enqueue(x workItem) {
	x.begin, x.due = w.order.join(&x.turn, w.took.Mean())
	w.queue = insert(w.queue, x)
}

// tasksOf returns a job's tasks that are queued, running, or finished but unreported.
func (w *Worker) tasksOf(job protocol.CID) map[protocol.Key]bool {
	out := make(map[protocol.Key]bool, len(w.queue)+len(w.ending))
	note := func(x *workItem) {
		if x.job == job {
			out[x.task] = true
		}
	}
	w.eachStarted(note)
	for _, list := range [][]workItem{w.queue, w.ending} {
		for i := range list {
			note(&list[i])
		}
	}
	return out
}

// fill starts tasks from the head of the queue while they fit. A task that lacks slots or memory
// blocks the tasks after it, or it would starve. Only one for the spare slot passes it, or one that fits
// beside it while it waits for preemptible tasks to stop. A task whose GPU or named resource is taken, as
// after a late award or a steal, goes back to its coordinator.
func (w *Worker) fill(now time.Time) []effect.Effect {
	out := append(w.seats.sweep(now), w.grant(now)...)
	cores := w.UsedSlots()
	var back returns
	for len(w.queue) > 0 && len(w.ending) < maxEnding {
		next := w.queue[0]
		d := w.sizer.demandOfTask(&next)
		grant, free := w.pool.Find(d.Request)
		fits := free && cores+d.cores <= w.slots
		taken := !free && d.Exclusive() && !w.preempt.couldFree(d)
		blocksSubtasks := !free && w.parents.block(d.Request)
		if taken || blocksSubtasks || w.suspects.mustGiveBack(now, &next) || w.preempt.hasLostRoom(&next, fits) {
			w.queue = w.queue[1:]
			back.add(next.job, next.task)
			continue
		}
		if !fits || w.calls.wideCallWaits() {
			if grant, free = w.spare.advance(); !free {
				grant, free = w.preempt.advance()
			}
			if !free {
				break
			}
			next = w.queue[0]
			d = w.sizer.demandOfTask(&next)
		}
		w.queue = w.queue[1:]
		if next.needs.Pinned && !w.begun.add(next.job, next.task) {
			continue
		}
		cores, next.grant = cores+d.cores, grant
		w.pool.Claim(grant)
		w.order.serve(next.begin)
		next.started = now
		next.then = w.dequeueSpan(&next)
		w.running = append(w.running, next)
		w.calls.setOwed(false)
		if !next.turn.Preemptible {
			w.preempt.reused(1)
		}
		if next.seat != nil {
			next.seat.held = true
			continue
		}
		out = append(out, next.start(w.pool.Devices(grant)))
	}
	out = append(out, w.seats.gather(now)...)
	out = append(out, w.grant(now)...)
	out = append(out, back.effects()...)
	out = append(out, w.serveWaitlist(now)...)
	return append(out, w.preempt.makeRoom(now)...)
}

// Ended records the end of a started task and its run time. The slot goes to the next task. The
// task stays claimed until Told, so that no other node runs it while its result is being copied.
func (w *Worker) Ended(now time.Time, job protocol.CID, k protocol.Key, took time.Duration) []effect.Effect {
	w.took.Add(took)
	w.turnover.ended(now, took)
	var back returns
	if at := slices.IndexFunc(w.running, func(x workItem) bool { return x.is(job, k) }); at >= 0 {
		x := &w.running[at]
		w.charge(x, took)
		givesBack := x.leaving || x.superseded && x.needs.Script // its claim would otherwise last for the grace
		if givesBack && x.isClaimed() {
			back.add(job, k)
			back.superseded = x.superseded
			back.preempted = x.preempted
		}
		if x.isClaimed() {
			w.ending = append(w.ending, workItem{job: job, task: k, returned: x.returned || givesBack})
		}
		if len(x.then) > 0 {
			next := x.then[0]
			next.started, next.then, next.grant = x.started, x.then[1:], x.grant
			w.order.serve(next.begin)
			*x = next
			return back.effects()
		}
		if !x.turn.Preemptible {
			w.preempt.freed(now, w.sizer.demandOfTask(x))
		}
		w.pool.Release(x.grant)
		w.running = slices.Delete(w.running, at, at+1)
	}
	if len(w.queue) == 0 && len(w.running) == 0 {
		w.order.reset()
	}
	return append(back.effects(), w.fill(now)...)
}

// Told records that the ends of tasks have been sent to the coordinators, or need not be sent.
func (w *Worker) Told(job protocol.CID, tasks ...protocol.Key) {
	sent := make(map[protocol.Key]bool, len(tasks))
	for _, k := range tasks {
		sent[k] = true
	}
	w.ending = slices.DeleteFunc(w.ending, func(x workItem) bool { return x.job == job && sent[x.task] })
}

// Drop removes the queued tasks of an ended job and stops its running ones.
func (w *Worker) Drop(job protocol.CID) []effect.Effect {
	w.waitlist.dropJob(job)
	w.sizer.forget(job)
	w.reserved.releaseKept(job)
	return w.drop(func(x workItem) bool { return x.job == job })
}

// Released drops tasks that another node has finished.
func (w *Worker) Released(r *protocol.Release) []effect.Effect {
	released := func(x workItem) bool { return x.job == r.Job && slices.Contains(r.Tasks, x.task) }
	w.eachStarted(func(x *workItem) {
		if r.Superseded && !x.dropped && released(*x) {
			x.superseded = true
		}
		if x.isReplica() && released(*x) {
			x.replica.successor = r.Successor
		}
	})
	if len(r.Tasks) == 0 && r.Successor.Defined() {
		w.reserved.passKept(r.Job, r.Successor)
	}
	return w.drop(released)
}

func (w *Worker) drop(match func(workItem) bool) []effect.Effect {
	w.queue = slices.DeleteFunc(w.queue, match)
	w.stolen = slices.DeleteFunc(w.stolen, match)
	var out []effect.Effect
	w.eachStarted(func(x *workItem) {
		if match(*x) {
			x.dropped = true
			out = append(out, effect.Stop{Job: x.job, Task: x.task})
		}
	})
	return out
}

// Load returns the number of running tasks that take slots, and of queued tasks.
func (w *Worker) Load() (running, queued int) {
	for i := range w.running {
		queued += len(w.running[i].then)
	}
	return len(w.running) - w.Yielded() - w.Lent(), queued + len(w.queue)
}
