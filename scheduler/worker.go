package scheduler

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// Bounds of a worker.
const (
	// bidTTL is how long a bid reserves room: the steward's wait for other
	// bids, and the way back.
	bidTTL = 2 * bidWait
	// leadTime is how long it takes at worst, on a busy machine, until a free
	// slot is given its next task: a worker takes so much work ahead. Where the
	// steward is far, leadTrips round trips come on top: the receipt, the offer, the
	// bid and the award each cross half of one, and a node is asked when half of what
	// it took is done.
	leadTime  = 100 * time.Millisecond
	leadTrips = 4
	// longTask is the length from which a worker takes no tasks ahead: they
	// are better kept where any idle node can get them. Where these are far, that
	// much longer.
	longTask = 500 * time.Millisecond
	// maxAhead bounds the tasks that a worker takes ahead for each slot.
	maxAhead = protocol.MaxOfferBatch
	// maxReservations bounds the bids that are open at once.
	maxReservations = 1024
	// maxQueue bounds the tasks that wait here.
	maxQueue = 4096
	// maxEnding bounds the tasks that have run and of which nobody was told yet,
	// since their results are still being copied: nothing more begins then. All
	// are claimed, and a ping with too many claims is refused as a whole.
	maxEnding = 1024
)

// Worker decides which tasks run on this node, and when; it takes part of
// another node's queue when it has nothing to do, and gives of its own.
type Worker struct {
	slots    int
	memory   int64 // bytes that tasks may be promised
	rng      *rand.Rand
	reserved map[reservation]room
	line     line
	queue    []work // by due time
	running  []work
	ending   []work  // run, but no steward has been told yet
	handed   []work  // to a thief that may not have told the stewards yet
	took     average // of the tasks that ended here
	theft    theft
	lifeline []lifeline
	calls    callSlots
	draining bool   // takes no more work
	full     string // why there is no room for results, or ""
	// begun are the tasks that began here and must not begin again, by job. They
	// are in memory only: another start of this node has another boot ID.
	begun map[protocol.CID]map[protocol.Key]bool
}

type reservation struct {
	by peer.ID
	id uint64
}

type room struct {
	submitter peer.ID
	cores     int
	until     time.Time
}

// NewWorker returns a worker with that many slots, and bytes of memory that its
// tasks may be promised.
func NewWorker(slots int, memory int64, rng *rand.Rand) *Worker {
	return &Worker{slots: slots, memory: memory, rng: rng, reserved: map[reservation]room{}, line: newLine(slots), begun: map[protocol.CID]map[protocol.Key]bool{}}
}

// Offered answers an offer with a bid. Missing is how many bytes of the offer's
// inputs this node lacks; refusal, if any, why it cannot run the tasks.
func (w *Worker) Offered(now time.Time, from peer.ID, o *protocol.Offer, missing int64, refusal string) []Effect {
	w.expire(now)
	if w.full != "" {
		refusal = w.full
	}
	if w.draining {
		refusal = DrainRefusal
	}
	bid := &protocol.Bid{Job: o.Job, Reservation: o.Reservation, Missing: missing, Refusal: refusal, Free: w.free()}
	if refusal == "" && len(w.reserved) < maxReservations {
		cores := min(max(1, o.Turn.Cores), w.slots)
		ahead, start := w.ahead(now, &o.Turn)
		room := max(capacity(w.slots, o.Estimate, max(0, o.Wait-bidTTL))-ahead, w.owed(&o.Turn, cores))
		bid.Tasks = max(0, min(room/cores, o.Tasks))
		bid.Start = start
	}
	if bid.Tasks > 0 {
		w.reserved[reservation{from, o.Reservation}] = room{o.Turn.Submitter, bid.Tasks * max(1, o.Turn.Cores), now.Add(max(bidTTL, min(o.Wait, bidTTL+maxTrip)))}
	}
	return []Effect{Send{To: from, Message: bid}}
}

// capacity is how many slots' worth of tasks of that length may run and wait on
// a node with that many slots, to which a question and its answer take that trip.
// Where the length is unknown, one waits, or two for each slot if others are far.
func capacity(slots int, estimate, trip time.Duration) int {
	way := leadTrips * min(trip, maxTrip)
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

// ahead is what would be served before a task of that turn, in slots, and how
// long that will take.
func (w *Worker) ahead(now time.Time, t *protocol.Turn) (cores int, start time.Duration) {
	_, due := w.line.place(t)
	mean := w.took.mean()
	var busy float64 // many months would overflow a duration
	for i := range w.running {
		x := &w.running[i]
		tasks := 1 + len(x.then)
		cores += tasks * x.cores(w.slots)
		busy += float64(max(0, time.Duration(tasks)*cmp.Or(x.turn.Estimate, mean)-now.Sub(x.started))) * float64(x.cores(w.slots))
	}
	for i := range w.queue {
		if x := &w.queue[i]; x.due <= due {
			cores += x.cores(w.slots)
			busy += float64(cmp.Or(x.turn.Estimate, mean)) * float64(x.cores(w.slots))
		}
	}
	held := w.held() + w.CallSlots()
	cores += held
	busy += float64(mean) * float64(held)
	if cores < w.slots {
		return cores, 0
	}
	return cores, time.Duration(min(busy/float64(w.slots), float64(protocol.MaxEstimate)))
}

// Free is what nothing that runs here uses.
func (w *Worker) Free() protocol.Needs { return w.free() }

// free is what nothing that runs here uses.
func (w *Worker) free() protocol.Needs {
	cores, memory := w.used()
	return protocol.Needs{Cores: max(0, w.slots-cores), Memory: max(0, w.memory-memory)}
}

func (w *Worker) used() (cores int, memory int64) {
	for i := range w.running {
		cores += w.running[i].cores(w.slots)
		memory += w.running[i].turn.Memory
	}
	return cores + w.CallSlots(), memory
}

// held is the room that open bids reserve.
func (w *Worker) held() int {
	n := 0
	for _, r := range w.reserved {
		n += r.cores
	}
	return n
}

func (w *Worker) expire(now time.Time) {
	for id, r := range w.reserved {
		if !r.until.After(now) {
			delete(w.reserved, id)
		}
	}
	w.handed = slices.DeleteFunc(w.handed, func(x work) bool { return !x.until.After(now) })
	w.lifeline = slices.DeleteFunc(w.lifeline, func(l lifeline) bool { return !l.until.After(now) })
}

// Awarded queues the tasks of an award, whether or not its reservation still
// stands: refusing work that has travelled here helps nobody. Needs says what
// a node must have to run a task, for those that would steal it.
func (w *Worker) Awarded(now time.Time, from peer.ID, a *protocol.Award, needs func(protocol.Key) protocol.Needs) []Effect {
	delete(w.reserved, reservation{from, a.Reservation})
	if !w.takes() {
		return w.returned(a.Job, a.Tasks)
	}
	return w.take(now, a.Job, a.Tasks, a.Common, a.Turn, needs)
}

func (w *Worker) take(now time.Time, job protocol.CID, tasks []protocol.Awarded, common []protocol.Input, turn protocol.Turn, needs func(protocol.Key) protocol.Needs) []Effect {
	here, fresh := w.tasksOf(job), make(map[protocol.Key]bool, len(tasks))
	w.queue = slices.Grow(w.queue, min(len(tasks), maxQueue))
	for _, t := range tasks {
		if here[t.Task] || len(w.queue) >= maxQueue || w.begun[job][t.Task] {
			continue
		}
		here[t.Task], fresh[t.Task] = true, true
		x := work{job: job, task: t.Task, inputs: t.Inputs, turn: turn, needs: needs(t.Task)}
		if len(x.inputs) == 0 {
			x.inputs, x.alike = common, true
		}
		x.begin, x.due = w.line.join(&turn, w.took.mean())
		w.queue = insert(w.queue, x)
	}
	out := append(w.fill(now), w.feed(now)...)
	fetch := Fetch{Job: job}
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

// tasksOf are the tasks of a job that wait, run, or have run and are not told yet.
func (w *Worker) tasksOf(job protocol.CID) map[protocol.Key]bool {
	out := make(map[protocol.Key]bool, len(w.queue)+len(w.ending))
	note := func(x *work) {
		if x.job == job {
			out[x.task] = true
		}
	}
	w.eachStarted(note)
	for _, list := range [][]work{w.queue, w.ending} {
		for i := range list {
			note(&list[i])
		}
	}
	return out
}

// fill starts what is first in line while there is room for it. What does not
// fit holds up those behind it: else a task that takes many slots would never
// begin.
func (w *Worker) fill(now time.Time) []Effect {
	out := w.grant(now)
	cores, memory := w.used()
	for len(w.queue) > 0 && len(w.ending) < maxEnding {
		next := w.queue[0]
		c, m := next.cores(w.slots), next.turn.Memory
		if cores+c > w.slots || memory+m > w.memory && len(w.running) > 0 {
			break
		}
		w.queue = w.queue[1:]
		if next.needs.Pinned && !w.beginOnce(next.job, next.task) {
			continue
		}
		cores, memory = cores+c, memory+m
		w.line.serve(next.begin)
		next.started, next.then = now, w.spanBehind(&next)
		w.running = append(w.running, next)
		w.calls.owed = false
		out = append(out, next.start())
	}
	return append(out, w.grant(now)...)
}

// Ended notes that a task that was started has ended, after so long. Its slot
// goes to the next one, but it is claimed until Told, so that nobody runs it again
// while its result is being copied.
func (w *Worker) Ended(now time.Time, job protocol.CID, k protocol.Key, took time.Duration) []Effect {
	w.took.add(took)
	if at := slices.IndexFunc(w.running, func(x work) bool { return x.is(job, k) }); at >= 0 {
		x := &w.running[at]
		w.ending = append(w.ending, work{job: job, task: k, given: x.given})
		if len(x.then) > 0 {
			next := x.then[0]
			next.started, next.then = x.started, x.then[1:]
			w.line.serve(next.begin)
			*x = next
			return nil
		}
		w.running = slices.Delete(w.running, at, at+1)
	}
	if len(w.queue) == 0 && len(w.running) == 0 {
		w.line.rest()
	}
	return w.fill(now)
}

// Told notes that the ends of tasks have been sent to the stewards, or that
// there is nothing to tell.
func (w *Worker) Told(job protocol.CID, tasks ...protocol.Key) {
	told := make(map[protocol.Key]bool, len(tasks))
	for _, k := range tasks {
		told[k] = true
	}
	w.ending = slices.DeleteFunc(w.ending, func(x work) bool { return x.job == job && told[x.task] })
}

// Drop forgets a job's queued tasks and stops those that run: it has ended.
func (w *Worker) Drop(job protocol.CID) []Effect {
	return w.drop(func(x work) bool { return x.job == job })
}

// Released forgets tasks that are done elsewhere.
func (w *Worker) Released(r *protocol.Release) []Effect {
	return w.drop(func(x work) bool { return x.job == r.Job && slices.Contains(r.Tasks, x.task) })
}

func (w *Worker) drop(match func(work) bool) []Effect {
	w.queue = slices.DeleteFunc(w.queue, match)
	w.handed = slices.DeleteFunc(w.handed, match)
	var out []Effect
	w.eachStarted(func(x *work) {
		if match(*x) {
			x.dropped = true
			out = append(out, Stop{Job: x.job, Task: x.task})
		}
	})
	return out
}

// Load is how many tasks run and wait here.
func (w *Worker) Load() (running, queued int) {
	for i := range w.running {
		queued += len(w.running[i].then)
	}
	return len(w.running), queued + len(w.queue)
}

// Claims are the tasks held here, by job: those that run first. What was handed
// to a thief is claimed for a moment more, until the thief has spoken.
func (w *Worker) Claims(now time.Time) []protocol.Claim {
	w.expire(now)
	byJob := map[protocol.CID]*protocol.Claim{}
	var out []protocol.Claim
	note := func(list []work, running int) {
		for _, x := range list {
			if x.given {
				continue
			}
			c := byJob[x.job]
			if c == nil {
				c = &protocol.Claim{Job: x.job}
				byJob[x.job] = c
			}
			c.Tasks = append(c.Tasks, x.task)
			c.Running += running
		}
	}
	note(w.running, 1)
	for i := range w.running {
		note(w.running[i].then, 0)
	}
	note(w.ending, 0)
	note(w.queue, 0)
	note(w.handed, 0)
	for _, c := range byJob {
		out = append(out, *c)
	}
	slices.SortFunc(out, func(a, b protocol.Claim) int { return cmp.Compare(a.Job, b.Job) })
	return out
}
