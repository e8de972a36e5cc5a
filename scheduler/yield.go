package scheduler

import (
	"slices"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

// maxYielded bounds the running tasks that take no slot. Each is a process, and a claim in every
// heartbeat.
const maxYielded = 256

// Yield frees the slots of a running task for the rest of its run. It is for a server that is
// mostly idle. The task keeps its memory, GPUs and named resources. It keeps its slots too if
// other tasks follow it in a span, or if too many have yielded.
func (w *Worker) Yield(now time.Time, job protocol.CID, k protocol.Key) []Effect {
	at := slices.IndexFunc(w.running, func(x workItem) bool { return x.is(job, k) })
	if at < 0 || len(w.running[at].then) > 0 || countYielded(w.running) >= maxYielded {
		return nil
	}
	w.running[at].yielded = true
	return w.fill(now)
}

func countYielded(running []workItem) int {
	n := 0
	for i := range running {
		if running[i].yielded {
			n++
		}
	}
	return n
}
