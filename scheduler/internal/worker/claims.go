package worker

import (
	"cmp"
	"slices"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

// Claims returns the tasks that this node holds, by job, with the running ones first. Stolen tasks
// stay claimed for a moment, until the thief's own claim has arrived.
func (w *Worker) Claims(now time.Time) []protocol.Claim {
	w.expire(now)
	byJob := map[protocol.CID]*protocol.Claim{}
	var out []protocol.Claim
	note := func(list []workItem, running bool) {
		for _, x := range list {
			if x.returned || !x.isClaimed() {
				continue
			}
			c := byJob[x.job]
			if c == nil {
				c = &protocol.Claim{Job: x.job, Replicas: w.replicasOf(x.job)}
				byJob[x.job] = c
			}
			c.Tasks = append(c.Tasks, x.task)
			if x.isUnstarted(now) {
				c.Unstarted = append(c.Unstarted, x.task)
			}
			if x.isParent {
				c.Parents = append(c.Parents, x.task)
			}
			if running {
				c.Running++
				c.Generations = append(c.Generations, x.generation())
			}
		}
	}
	note(w.running, true)
	for i := range w.running {
		note(w.running[i].then, false)
	}
	note(w.ending, false)
	note(w.queue, false)
	note(w.stolen, false)
	for _, c := range byJob {
		out = append(out, *c)
	}
	slices.SortFunc(out, func(a, b protocol.Claim) int { return cmp.Compare(a.Job, b.Job) })
	return out
}

// isUnstarted reports whether a script that may run elsewhere has waited here for longer than an award usually takes
// to start. A first rank also waits while it has its own seat, but lacks another.
func (x *workItem) isUnstarted(now time.Time) bool {
	waits := x.started.IsZero() || x.seat != nil && !x.seat.inUse
	mayMove := x.needs.Script && !x.needs.Pinned
	return waits && mayMove && now.Sub(x.queued) >= protocol.PingEvery
}

// goesOn reports whether a started task has not been told to stop.
func (x *workItem) goesOn() bool { return !x.dropped && !x.leaving && !x.returned }

// generation returns the number that ranks a running task among other runs of it; see protocol.Claim.
func (x *workItem) generation() int64 {
	if !x.goesOn() {
		return 0
	}
	return cmp.Or(x.woke, x.started).UnixMilli()
}

// Woke reports that this node was suspended for the given time. A run that has slept for longer than its claim
// lasts then ranks after the runs that have replaced it meanwhile. A script that has not started is given up.
func (w *Worker) Woke(now time.Time, slept time.Duration) {
	if slept >= protocol.UnstartedTTL {
		w.queue = slices.DeleteFunc(w.queue, func(x workItem) bool { return x.isUnstarted(now) })
	}
	for i := range w.running {
		x := &w.running[i]
		if !x.needs.Script || slept >= protocol.Grace {
			x.woke = now
		}
	}
}

// Live returns the tasks of a job that run here and have not been told to stop, including unfinished ranks.
func (w *Worker) Live(job protocol.CID) (tasks []protocol.Key) {
	for i := range w.running {
		if x := &w.running[i]; x.job == job && x.goesOn() && !x.isIdle() {
			tasks = append(tasks, x.task)
		}
	}
	return tasks
}

// Superseded reports whether a started task was stopped in favor of another run of it.
func (w *Worker) Superseded(job protocol.CID, k protocol.Key) bool {
	return slices.ContainsFunc(w.running, func(x workItem) bool { return x.is(job, k) && x.superseded })
}
