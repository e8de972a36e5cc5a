package worker

import (
	"cmp"
	"time"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/alloc"
	"github.com/meshnode/meshnode/scheduler/internal/effect"
)

const restartRefusal = "the node is restarting"

// Started describes a running task well enough for the node's next process to adopt it.
type Started struct {
	Job     protocol.CID
	Task    protocol.Key
	Inputs  []protocol.Input
	Turn    protocol.Turn
	Since   time.Time // decides its generation
	Memory  int64
	GPUs    []string // their IDs
	Yielded bool
	// Stopping means that the task has been told to stop.
	Stopping bool
}

// Restarts passes the tasks of a worker from one process of its node to the next.
type Restarts struct{ Worker *Worker }

// Hold makes the worker refuse tasks and calls and return its queued tasks, or ends that. Running tasks go on.
func (r Restarts) Hold(now time.Time, held bool) []effect.Effect {
	w := r.Worker
	w.held = held
	if held {
		return w.emptyQueue().effects()
	}
	w.waitlist.available = time.Time{}
	return w.fill(now)
}

// Running returns the tasks that have started and not ended, including the seats of ranks.
func (r Restarts) Running() (all []Started) {
	w := r.Worker
	for i := range w.running {
		x := &w.running[i]
		s := Started{Job: x.job, Task: x.task, Inputs: x.inputs, Turn: x.turn, Memory: x.grant.Memory, Yielded: x.yielded}
		s.Since = cmp.Or(x.woke, x.started)
		s.Stopping = !x.goesOn()
		for _, gpu := range w.pool.Devices(x.grant) {
			s.GPUs = append(s.GPUs, gpu.ID)
		}
		all = append(all, s)
	}
	return all
}

// Vacate stops and returns the started tasks, except those that keep selects.
func (r Restarts) Vacate(keep func(job protocol.CID, k protocol.Key) bool) []effect.Effect {
	return r.Worker.vacate(func(x *workItem) bool { return !keep(x.job, x.task) })
}

// Adopt adds a task that an earlier process has started. It takes what it took there, even if the node now offers less.
func (r Restarts) Adopt(s Started, needs protocol.Needs) effect.Start {
	w := r.Worker
	x := workItem{job: s.Job, task: s.Task, inputs: s.Inputs, turn: s.Turn, needs: needs, queued: s.Since, started: s.Since, yielded: s.Yielded}
	request := alloc.RequestOf(&needs)
	request.Memory = s.Memory
	x.grant = w.pool.Reclaim(request, s.GPUs)
	w.running = append(w.running, x)
	return x.start(w.pool.Devices(x.grant))
}
