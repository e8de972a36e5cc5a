package worker

import (
	"cmp"
	"slices"
	"time"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/alloc"
	"github.com/meshnode/meshnode/scheduler/internal/effect"
)

// To all other work, the room of a preemptible script counts as free. The worker bids it, and says in the bid
// what it would stop. It stops scripts only for work that it has accepted, which then waits in its queue. That
// task is claimed like any other, so no second node makes room for it, even if its coordinator dies.
// The task stays in this queue even if another node becomes free while the scripts exit.

// preemptAfter is how long work must have lacked room before scripts are stopped for it. A burst of short tasks
// or calls has ended or moved by then, and the ranks of a refused attempt have been released.
const preemptAfter = 500 * time.Millisecond

// shortagePause is how long no preemptible script starts after one has given way in a shortage of memory.
const shortagePause = time.Minute

// preemption decides which preemptible scripts a worker stops.
//
// Invariants:
//   - It stops only preemptible scripts, and only for the work of other jobs and pools that can then start or go on.
//   - If any one of the stopped scripts stayed, some of that work could not start.
type preemption struct {
	w *Worker

	shortSince time.Time   // since when work has needed a stop; zero if none does
	leases     []*ticket   // of the pool workers whose turn has come, but whose resources scripts hold
	recent     []freedRoom // the oldest first; at most one for each slot

	pausedUntil time.Time // see Worker.GiveWay
}

// givesWay reports whether tasks are preemptible. The built-in stages of a preemptible job are not.
func givesWay(t *protocol.Turn) bool { return t.Preemptible && t.Script }

func (x *workItem) givesWay() bool { return givesWay(&x.turn) }

// vacancy is an unused part of a node.
type vacancy struct {
	pool  *alloc.Pool
	cores int // may be negative
}

// take subtracts a demand if it fits, and reports whether it did.
func (v *vacancy) take(d demand) bool {
	if d.cores > max(0, v.cores) {
		return false
	}
	_, free := v.pool.Take(d.Request)
	if free {
		v.cores -= d.cores
	}
	return free
}

// holds reports whether some demands fit together.
func (v vacancy) holds(demands []demand) bool {
	rest := vacancy{v.pool.Clone(), v.cores}
	return !slices.ContainsFunc(demands, func(d demand) bool { return !rest.take(d) })
}

// inUse reports whether preemptible scripts run here.
func (p *preemption) inUse() bool {
	for i := range p.w.running {
		if p.w.running[i].givesWay() {
			return true
		}
	}
	return false
}

// cleared returns what would be free without the tasks of preemptible jobs, and without the one in the spare
// slot, which ends soon.
func (p *preemption) cleared() vacancy {
	w := p.w
	v := vacancy{w.pool.Clone(), w.slots - w.UsedSlots()}
	spareInUse := v.cores < 0
	for i := range w.running {
		x := &w.running[i]
		inSpare := spareInUse && x.isBuiltin()
		if inSpare {
			spareInUse = false
		}
		if x.turn.Preemptible || inSpare {
			v.pool.Release(x.grant)
			v.cores += x.cores(w.slots)
		}
	}
	return v
}

// wanted returns the demands of the waiting work that could start if all preemptible scripts stopped, in the
// order in which it would. It also returns the queued tasks among that work.
func (p *preemption) wanted() (demands []demand, tasks []*workItem) {
	w, v := p.w, p.cleared()
	admit := func(d demand) bool {
		fits := v.take(d)
		if fits {
			demands = append(demands, d)
		}
		return fits
	}

	for _, s := range w.calls.waiting {
		blocksQueue := s.cores > 1 && len(w.queue) > 0
		needed := s.by.needs(s.urged) || blocksQueue
		if w.calls.owed || !needed {
			continue
		}
		if !admit(demand{cores: s.cores}) {
			return demands, nil // it blocks the queue
		}
	}
	for i := range w.queue {
		x := &w.queue[i]
		if x.turn.Preemptible {
			continue
		}
		if x.awaitsAnswers() || !admit(w.sizer.demandOfTask(x)) {
			break
		}
		tasks = append(tasks, x)
	}
	for _, t := range p.leases {
		if t.lease.isNeeded() {
			admit(t.demand)
		}
	}
	return demands, tasks
}

// victims returns the scripts that must stop for some demands to fit, besides those that are already stopping.
// It keeps each script that the demands leave room for, beginning with the one that has done the most work.
func (p *preemption) victims(now time.Time, demands []demand) []*workItem {
	w, v := p.w, p.cleared()
	var scripts []*workItem
	for i := range w.running {
		if x := &w.running[i]; x.givesWay() && x.goesOn() {
			scripts = append(scripts, x)
		}
	}
	work := func(x *workItem) float64 { return now.Sub(x.started).Seconds() * float64(x.cores(w.slots)) }
	slices.SortStableFunc(scripts, func(a, b *workItem) int { return cmp.Compare(work(b), work(a)) })

	var out []*workItem
	for _, x := range scripts {
		beside := vacancy{v.pool.Clone(), v.cores - x.cores(w.slots)}
		beside.pool.Claim(x.grant)
		if beside.holds(demands) {
			v = beside
		} else {
			out = append(out, x)
		}
	}
	return out
}

// makeRoom stops the scripts whose room other work has needed for preemptAfter.
func (p *preemption) makeRoom(now time.Time) (out []effect.Effect) {
	since := cmp.Or(p.shortSince, now)
	p.shortSince = time.Time{}
	if !p.inUse() {
		return nil
	}
	demands, tasks := p.wanted()
	if len(demands) == 0 {
		return nil
	}

	due := now.Sub(since) >= preemptAfter
	for _, x := range tasks {
		if due || x.turn.Script { // a thief may have room for a small task, but does not know what a script needs
			x.displaces = true
		}
	}
	victims := p.victims(now, demands)
	if len(victims) > 0 && !due {
		p.shortSince = since
		return nil
	}
	for _, x := range victims {
		x.preempted = true
		if len(tasks) > 0 { // the earlier ones may have had their room made already
			x.preemptedBy = tasks[len(tasks)-1].job
		}
		out = append(out, x.vacate())
	}
	return out
}

// GiveWay preempts a script whose memory other work uses without having reserved it. No preemptible script starts for
// shortagePause, because the reservations do not show when that memory is free again.
func (w *Worker) GiveWay(now time.Time, job protocol.CID, k protocol.Key) []effect.Effect {
	at := slices.IndexFunc(w.running, func(x workItem) bool { return x.is(job, k) && x.givesWay() && x.goesOn() })
	if at < 0 {
		return nil
	}
	w.preempt.pausedUntil = now.Add(shortagePause)
	w.running[at].preempted = true
	return []effect.Effect{w.running[at].vacate()}
}

// PreemptedBy returns the job for which a started task was stopped, if there is one.
func (w *Worker) PreemptedBy(job protocol.CID, k protocol.Key) (by protocol.CID) {
	if at := slices.IndexFunc(w.running, func(x workItem) bool { return x.is(job, k) }); at >= 0 {
		by = w.running[at].preemptedBy
	}
	return by
}

// quote returns protocol.Bid.Stops for a bid for n tasks.
func (p *preemption) quote(now time.Time, d demand, n int) (stops []int) {
	if n == 0 || !p.inUse() {
		return nil
	}
	f, t := p.w.forecast(now), &ticket{demand: d}
	free, _ := f.occupied().take(t, n)
	possible, _ := f.take(t, n)

	demands, _ := p.wanted()
	stopped := len(p.victims(now, demands))
	for i := range possible {
		demands = append(demands, d)
		if i >= free {
			more := max(0, len(p.victims(now, demands))-stopped)
			stops = append(stops, more)
			stopped += more
		}
	}
	return stops
}
