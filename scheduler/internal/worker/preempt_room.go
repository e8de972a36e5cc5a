package worker

import (
	"slices"
	"time"

	"github.com/meshnode/meshnode/scheduler/internal/alloc"
)

// This file decides which room preemptible scripts may take, and how other work starts beside them.

// reuseWithin is how long preemptible scripts leave alone the room that other work has freed. They would
// otherwise start in each gap between two short tasks or calls, and delay the next by their grace period.
const reuseWithin = 3 * time.Second

// freedRoom is what a task or a call has given up, and no other has taken since.
type freedRoom struct {
	demand
	at time.Time
}

// freed records the end of a call, or of a task whose job is not preemptible.
func (p *preemption) freed(now time.Time, d demand) {
	if len(p.recent) > 0 && len(p.recent) >= p.w.slots {
		p.recent = slices.Delete(p.recent, 0, 1)
	}
	p.recent = append(p.recent, freedRoom{d, now})
}

// reused records the starts of n such tasks or calls. They take the latest rooms, so that unused ones expire.
func (p *preemption) reused(n int) { p.recent = p.recent[:max(0, len(p.recent)-n)] }

// occupied returns a forecast in which preemptible scripts take their room, and in which none is held.
func (f *forecast) occupied() *forecast {
	w := f.w
	out := &forecast{w: w, now: f.now, pool: w.pool.Clone(), cores: f.cores, starting: slices.Clone(f.starting), withPreemptible: true}
	for _, x := range f.starting {
		out.pool.Earmark(x.Request)
	}
	for i := range w.running {
		if x := &w.running[i]; x.givesWay() {
			out.cores -= x.cores(w.slots)
		}
	}
	out.acceptPromised(true)
	return out
}

// leftover returns the forecast for preemptible tickets, once f has served all others.
func (f *forecast) leftover() *forecast {
	w, out := f.w, f.occupied()
	out.cores -= w.calls.used() - w.calls.usedByProcesses()
	for _, r := range w.preempt.recent {
		if f.now.Sub(r.at) < reuseWithin {
			out.accept(r.demand, 0)
		}
	}
	if w.preempt.othersWait() || f.now.Before(w.preempt.pausedUntil) {
		out.cores = min(0, out.cores)
	}
	return out
}

// othersWait reports whether the worker has accepted work that a preemptible script must not pass.
func (p *preemption) othersWait() bool {
	queued := slices.ContainsFunc(p.w.queue, func(x workItem) bool { return !x.turn.Preemptible })
	leasing := slices.ContainsFunc(p.leases, func(t *ticket) bool { return t.lease.isNeeded() })
	return queued || leasing || len(p.w.calls.waiting) > 0
}

// isContested reports whether such work waits while preemptible scripts run.
func (p *preemption) isContested() bool { return p.inUse() && p.othersWait() }

// hasLostRoom reports whether a queued task is preemptible, and other work has taken its room since the bid.
// It may wait for a built-in task, which ends soon.
func (p *preemption) hasLostRoom(x *workItem, fits bool) bool {
	if !x.givesWay() {
		return false
	}
	return p.othersWait() || !fits && p.w.spare.exists()
}

// memory returns the bytes that preemptible scripts have reserved.
func (p *preemption) memory() (bytes int64) {
	for i := range p.w.running {
		if x := &p.w.running[i]; x.givesWay() {
			bytes += x.grant.Memory
		}
	}
	return bytes
}

// couldFree reports whether stopping scripts would free the memory, GPUs and named resources of a demand.
func (p *preemption) couldFree(d demand) bool {
	_, free := p.cleared().pool.Find(d.Request)
	return free && p.inUse()
}

// advance is like spareSlot.advance for the first task that fits beside those that wait for scripts to stop.
func (p *preemption) advance() (alloc.Grant, bool) {
	w := p.w
	if !p.inUse() || len(w.calls.waiting) > 0 {
		return alloc.Grant{}, false
	}
	_, tasks := p.wanted()
	rest := vacancy{w.pool.Clone(), w.slots - w.UsedSlots()}
	for i := range w.queue {
		x := &w.queue[i]
		if !slices.Contains(tasks, x) {
			break
		}
		d := w.sizer.demandOfTask(x)
		if grant, free := rest.pool.Find(d.Request); free && d.cores <= rest.cores {
			passing := *x
			w.queue = slices.Insert(slices.Delete(w.queue, i, i+1), 0, passing)
			return grant, true
		}
		rest.pool.Earmark(d.Request)
		rest.cores -= d.cores
	}
	return alloc.Grant{}, false
}
