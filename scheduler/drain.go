package scheduler

import (
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// DrainRefusal is why a node that is being drained is given nothing.
const DrainRefusal = "it is being drained"

// whyGivenBack is why tasks left a node that returned them.
const whyGivenBack = "it gave them back: it is being stopped or drained, or its disk is full"

// Drain has the worker take no more work, and give back what waits here; with
// running, what runs here too, which is stopped. What has run stays claimed
// until it is told.
func (w *Worker) Drain(running bool) []Effect {
	w.draining = true
	back := w.emptyQueue()
	var out []Effect
	w.eachStarted(func(x *work) {
		if running && !x.given {
			x.given = true
			back.add(x.job, x.task)
			out = append(out, Stop{Job: x.job, Task: x.task})
		}
	})
	return append(out, back.effects()...)
}

// emptyQueue gives up all that waits here, and all that was bid for.
func (w *Worker) emptyQueue() *returns {
	clear(w.reserved)
	back := &returns{}
	for i := range w.queue {
		back.add(w.queue[i].job, w.queue[i].task)
	}
	w.queue, w.lifeline = nil, nil
	return back
}

// Undrain has the worker take work again.
func (w *Worker) Undrain() { w.draining = false }

// Held is how many tasks run here, or have run and are not told yet.
func (w *Worker) Held() int { return len(w.running) + len(w.ending) }

// returned gives back tasks that were on their way here when the worker began to
// drain.
func (w *Worker) returned(job protocol.CID, tasks []protocol.Awarded) []Effect {
	back, here := returns{}, w.tasksOf(job)
	for _, t := range tasks {
		if !here[t.Task] {
			back.add(job, t.Task)
		}
	}
	return back.effects()
}

// returns are tasks that are given back, by job, in the order in which they came.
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

// Returned notes that a node has given back tasks: they are ready again. That it
// never began them says nothing against it.
func (s *Steward) Returned(now time.Time, from peer.ID, m *protocol.Return) []Effect {
	before := s.dropped[from]
	out := s.free(now, from, func(k protocol.Key, _ claim) bool { return slices.Contains(m.Tasks, k) }, whyGivenBack)
	if s.dropped[from] = before; before == 0 {
		delete(s.dropped, from)
	}
	return out
}
