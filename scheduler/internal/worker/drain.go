package worker

import (
	"time"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/effect"
)

// Drain makes the worker refuse new tasks and return its queued ones. If running is true, it also
// stops and returns the running tasks. It always does so with the servers that have yielded their slots,
// which would never finish, and with preemptible scripts. Finished tasks stay claimed until they are
// reported to Told.
//
// Unless running is true, the worker still takes subtasks while one of its runs waits for some, because no other node may
// have their function. The calls of Go functions follow the same rule as tasks.
func (w *Worker) Drain(running bool) []effect.Effect {
	w.draining = true
	w.stopping = running
	return w.vacate(func(x *workItem) bool {
		isWaiting := x.yielded || x.backsOff
		return running || isWaiting || x.givesWay()
	})
}

// vacate returns the queued tasks, and stops and returns the matching ones that have started. A script
// is returned only when it has ended, so that its next run finds the checkpoint that it saves meanwhile.
func (w *Worker) vacate(match func(*workItem) bool) []effect.Effect {
	back := w.emptyQueue()
	var out []effect.Effect
	w.eachStarted(func(x *workItem) {
		if !match(x) || x.returned || x.leaving {
			return
		}
		out = append(out, x.vacate())
		if x.returned {
			back.add(x.job, x.task)
		}
	})
	return append(out, back.effects()...)
}

// vacate stops a started task that is to run again.
func (x *workItem) vacate() effect.Stop {
	x.leaving = x.needs.Script
	x.returned = !x.leaving
	return effect.Stop{Job: x.job, Task: x.task, Preempted: x.preempted}
}

// emptyQueue gives up all queued tasks and reservations. Tickets stay, because some are renewed rarely.
func (w *Worker) emptyQueue() *returns {
	clear(w.reserved)
	back := &returns{}
	for i := range w.queue {
		back.add(w.queue[i].job, w.queue[i].task)
	}
	w.queue, w.lifeline = nil, nil
	return back
}

// Undrain makes the worker accept tasks again.
func (w *Worker) Undrain() { w.draining = false }

// Held returns the number of tasks that are running, or finished but not yet reported.
func (w *Worker) Held() int { return len(w.running) + len(w.ending) }

// returned gives back tasks that were in transit when the worker stopped accepting work.
func (w *Worker) returned(job protocol.CID, tasks []protocol.Awarded) []effect.Effect {
	back, here := returns{}, w.tasksOf(job)
	for _, t := range tasks {
		if !here[t.Task] {
			back.add(job, t.Task)
		}
	}
	return back.effects()
}

// returns collects returned tasks by job, in order of arrival.
type returns struct {
	order []protocol.CID
	tasks map[protocol.CID][]protocol.Key

	superseded bool // all were stopped in favor of other runs
	preempted  bool // all gave way to other work
}

func (r *returns) add(job protocol.CID, k protocol.Key) {
	if r.tasks == nil {
		r.tasks = map[protocol.CID][]protocol.Key{}
	}
	if r.tasks[job] == nil {
		r.order = append(r.order, job)
	}
	r.tasks[job] = append(r.tasks[job], k)
}

func (r *returns) effects() []effect.Effect {
	var out []effect.Effect
	for _, job := range r.order {
		out = append(out, effect.GaveBack{Job: job, Tasks: r.tasks[job], Superseded: r.superseded, Preempted: r.preempted})
	}
	return out
}

// Dropped reports whether a started task was stopped because its job no longer needs it. Any other task
// that is stopped runs again.
func (w *Worker) Dropped(job protocol.CID, k protocol.Key) (dropped bool) {
	w.eachStarted(func(x *workItem) {
		if x.job == job && x.task == k && x.dropped {
			dropped = true
		}
	})
	return dropped
}

// SetRoom sets the reason that this node has no space for results, or "" if it has space. A full
// worker does not bid or steal, and returns its queued tasks. Running tasks continue, because there
// may be space by the time they finish.
func (w *Worker) SetRoom(why string) []effect.Effect {
	became := why != "" && w.full == ""
	w.full = why
	if !became {
		return nil
	}
	return w.emptyQueue().effects()
}

// accepts reports whether the worker accepts new tasks of the given depth.
func (w *Worker) accepts(depth int) bool {
	return !w.parents.drainBars(depth) && !w.rests() && w.full == ""
}

// rests reports whether the worker accepts no calls either.
func (w *Worker) rests() bool { return w.paused || w.held }

// A paused node has given its processor back to its owner. Unlike a draining node, it still stores
// copies and coordinates jobs, and a job that needs it is accepted and waits.

// Pause makes the worker refuse new tasks and calls, return its queued tasks, and stop and return its
// running ones. At-most-once tasks keep running, because no node may start them again. For
// replicas, see evictReplicas.
//
// A task without checkpoints loses its progress. SIGSTOP would keep that, but it would also keep memory
// and GPUs occupied, run into timeouts, and stall the job for the whole pause.
func (w *Worker) Pause() []effect.Effect {
	w.paused = true
	return w.vacate(func(x *workItem) bool { return !x.needs.Pinned && !x.isReplica() })
}

// Resume makes a paused worker accept tasks and calls again.
func (w *Worker) Resume(now time.Time) []effect.Effect {
	w.paused = false
	w.waitlist.available = time.Time{}
	return w.fill(now)
}
