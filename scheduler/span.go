package scheduler

import (
	"slices"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

// Short tasks take a slot in spans: one Start names them all, and they run one behind
// another without a question in between. When a span overruns, what has not begun of it is
// recalled into the queue, where a free slot or a thief finds it (rule R10).
const (
	// shortTask is up to which length tasks run in spans: beside a longer one, the way
	// through the node's loop costs nothing.
	shortTask = 2 * time.Millisecond
	// spanTime is how long a span is meant to take, and spanPatience when it has overrun:
	// its results wait for its end, and so do calls that want its slot.
	spanTime     = protocol.DoneFlush / 2
	spanPatience = 2 * protocol.DoneFlush
)

// Recall asks that no more tasks begin of the span that Task is in. The ends of those that
// have run are reported at once, and then the one that runs to Worker.Recalled.
type Recall struct {
	Job  protocol.CID
	Task protocol.Key
}

func (Recall) effect() {}

// spanBehind takes the tasks out of the queue that are to run behind x, in its slot: no
// more than one report holds, nor than that slot's share of what waits.
func (w *Worker) spanBehind(x *work) []work {
	length := x.turn.Estimate
	if length <= 0 || length > shortTask || x.needs.Pinned || len(w.calls.waiting) > 0 {
		return nil
	}
	most := min(protocol.MaxReceiptBatch-1, int(spanTime/length), len(w.queue)/w.slots)
	n := 0
	for n < most && w.queue[n].job == x.job && w.queue[n].task.Stage == x.task.Stage {
		n++
	}
	span := w.queue[:n:n]
	w.queue = w.queue[n:]
	return span
}

// start is the effect that runs x, and what is behind it.
func (x *work) start() Start {
	e := Start{Job: x.job, Task: x.task, Inputs: x.inputs, Then: slices.Grow([]protocol.Awarded(nil), len(x.then))}
	for i := range x.then {
		e.Then = append(e.Then, protocol.Awarded{Task: x.then[i].task, Inputs: x.then[i].inputs})
	}
	return e
}

// eachStarted calls f with the tasks that run, and with those behind them.
func (w *Worker) eachStarted(f func(*work)) {
	for i := range w.running {
		x := &w.running[i]
		f(x)
		for j := range x.then {
			f(&x.then[j])
		}
	}
}

// recall asks back the spans that match, of those that have tasks left to begin.
func (w *Worker) recall(match func(*work) bool) []Effect {
	var out []Effect
	for i := range w.running {
		if x := &w.running[i]; len(x.then) > 0 && match(x) {
			out = append(out, Recall{Job: x.job, Task: x.task})
		}
	}
	return out
}

// Recalled notes that task k, which runs, is the last of its span to do so. Those behind it
// wait again, unless nobody wants them any more.
func (w *Worker) Recalled(now time.Time, job protocol.CID, k protocol.Key) []Effect {
	at := slices.IndexFunc(w.running, func(x work) bool { return x.is(job, k) })
	if at < 0 {
		return nil
	}
	rest := slices.DeleteFunc(w.running[at].then, func(x work) bool { return x.given || x.dropped })
	w.running[at].then = nil
	for _, x := range rest {
		w.queue = insert(w.queue, x)
	}
	if !w.takes() {
		return w.emptyQueue().effects()
	}
	return append(w.fill(now), w.feed(now)...)
}
