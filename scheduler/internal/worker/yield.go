package worker

import (
	"slices"
	"time"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/effect"
)

// maxYielded bounds the running tasks that take no slot. Each is a process, and a claim in every
// heartbeat.
const maxYielded = 256

// Yield frees the slots of a running task for the rest of its run. It is for a server that is
// mostly idle. The task keeps its memory, GPUs and named resources. It keeps its slots too if
// other tasks follow it in a span, or if too many have yielded.
func (w *Worker) Yield(now time.Time, job protocol.CID, k protocol.Key) []effect.Effect {
	at := slices.IndexFunc(w.running, func(x workItem) bool { return x.is(job, k) })
	if at < 0 || len(w.running[at].then) > 0 || w.Yielded() >= maxYielded {
		return nil
	}
	w.running[at].yielded = true
	return w.fill(now)
}

// Yielded returns the number of running tasks that take no slot.
func (w *Worker) Yielded() int {
	n := 0
	for i := range w.running {
		if w.running[i].yielded {
			n++
		}
	}
	return n
}
