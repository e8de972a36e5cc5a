package worker

import (
	"slices"
	"time"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/effect"
)

// Short tasks run in spans: one Start lists several tasks, which run back to back in one slot
// without returning to the worker. If a span overruns, its unstarted tasks are recalled to the
// queue, where a free slot or a thief can take them (rule R10).
//
// Ledgers, plans and claims still count single tasks, because spans can overlap (rule R11). An award names
// no input ranges, or a bad one could change what a worker signs (rule R9). Small results are stored like
// all others, or reading, copying and collection would need a second path (rule R12). Tasks are not
// started ahead of a free slot, because they could not be stolen from behind a hung task.
// Short tasks still need votes, for strict jobs, and lifelines, which deliver a requeued span to idle nodes.
const (
	// ShortTask is the longest task that runs in a span: two of them fill one. It covers the
	// shortest native commands.
	ShortTask = spanTime / 2
	// spanTime is the intended duration of a span, and spanTimeout the time at which it has
	// overrun. Its results, and calls that need its slot, wait until it ends.
	spanTime    = protocol.DoneFlush / 2
	spanTimeout = 2 * protocol.DoneFlush
)

// dequeueSpan dequeues the tasks that will follow x in its slot. It takes no more than fit in one
// report, and no more than that slot's share of the queue.
func (w *Worker) dequeueSpan(x *workItem) []workItem {
	length := x.turn.Estimate
	short := 0 < length && length <= ShortTask
	runsAlone := x.needs.Pinned || x.needs.Script || x.turn.Alone
	if !short || runsAlone || len(w.calls.waiting) > 0 {
		return nil
	}
	most := min(protocol.MaxReceiptBatch-1, int(spanTime/length), len(w.queue)/w.slots)
	n := 0
	for n < most && w.queue[n].canFollow(x) {
		n++
	}
	span := w.queue[:n:n]
	w.queue = w.queue[n:]
	return span
}

// canFollow reports whether x can run in the span of head, on the resources that head reserves.
func (x *workItem) canFollow(head *workItem) bool {
	sameStage := x.job == head.job && x.task.Stage == head.task.Stage
	sameAttempt := x.turn.Failed == head.turn.Failed && x.turn.MayMove == head.turn.MayMove
	isAlike := sameStage && sameAttempt
	return isAlike && !x.turn.Alone && x.turn.Memory <= head.turn.Memory
}

// start returns the effect that runs x and the rest of its span.
func (x *workItem) start(gpus []protocol.GPU) effect.Start {
	e := effect.Start{Job: x.job, Task: x.task, Inputs: x.inputs, GPUs: gpus, Memory: x.grant.Memory, Failed: x.turn.Failed, MayMove: x.turn.MayMove,
		Then: slices.Grow([]protocol.Awarded(nil), len(x.then))}
	for i := range x.then {
		e.Then = append(e.Then, protocol.Awarded{Task: x.then[i].task, Inputs: x.then[i].inputs})
	}
	return e
}

// eachStarted calls f for the running tasks and the rest of their spans.
func (w *Worker) eachStarted(f func(*workItem)) {
	for i := range w.running {
		x := &w.running[i]
		f(x)
		for j := range x.then {
			f(&x.then[j])
		}
	}
}

// recall recalls the matching spans that still have unstarted tasks.
func (w *Worker) recall(match func(*workItem) bool) []effect.Effect {
	var out []effect.Effect
	for i := range w.running {
		if x := &w.running[i]; len(x.then) > 0 && match(x) {
			out = append(out, effect.Recall{Job: x.job, Task: x.task})
		}
	}
	return out
}

// Recalled records that the running task k is the last of its span. The remaining tasks are queued
// again, unless they are no longer wanted.
func (w *Worker) Recalled(now time.Time, job protocol.CID, k protocol.Key) []effect.Effect {
	at := slices.IndexFunc(w.running, func(x workItem) bool { return x.is(job, k) })
	if at < 0 {
		return nil
	}
	rest := slices.DeleteFunc(w.running[at].then, func(x workItem) bool { return x.returned || x.dropped })
	w.running[at].then = nil
	for _, x := range rest {
		x.leaving = false
		w.queue = insert(w.queue, x)
	}
	if !w.accepts(0) {
		return w.emptyQueue().effects()
	}
	return append(w.fill(now), w.feedLifelines(now)...)
}

// Unqueue drops a job's queued tasks, so that no more of them start.
func (w *Worker) Unqueue(job protocol.CID) []effect.Effect {
	w.Drop(job) // discard the Stop effects, so that running tasks continue
	return w.recall(func(x *workItem) bool { return x.job == job })
}
