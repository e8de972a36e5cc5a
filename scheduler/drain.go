package scheduler

import "github.com/meshnode/meshnode/protocol"

// DrainRefusal is the reason that a draining node gives for refusing work.
const DrainRefusal = "it is being drained"

// Drain makes the worker refuse new tasks and return its queued ones. If running is true, it also
// stops and returns the running tasks. It always does so with the servers that have yielded their slots,
// which would never finish. Finished tasks stay claimed until they are reported to Told.
func (w *Worker) Drain(running bool) []Effect {
	w.draining = true
	return w.vacate(func(x *workItem) bool { return running || x.yielded })
}

// vacate returns the queued tasks, and stops and returns the matching ones that have started. A script
// is returned only when it has ended, so that its next run finds the checkpoint that it saves meanwhile.
func (w *Worker) vacate(match func(*workItem) bool) []Effect {
	back := w.emptyQueue()
	var out []Effect
	w.eachStarted(func(x *workItem) {
		if !match(x) || x.returned || x.leaving {
			return
		}
		if x.leaving = x.needs.Script; !x.leaving {
			x.returned = true
			back.add(x.job, x.task)
		}
		out = append(out, Stop{Job: x.job, Task: x.task})
	})
	return append(out, back.effects()...)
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
func (w *Worker) returned(job protocol.CID, tasks []protocol.Awarded) []Effect {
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

func (r *returns) effects() []Effect {
	var out []Effect
	for _, job := range r.order {
		out = append(out, GaveBack{Job: job, Tasks: r.tasks[job]})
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
