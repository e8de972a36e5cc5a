package worker

import (
	"slices"
	"time"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/effect"
)

// A function that waits for subtasks lends its slots, and takes them back at once when they end, even if that
// oversubscribes the node. It keeps its memory, GPUs and named resources.

// maxLentPerSlot bounds the tasks that wait on a node. Without it, each would make room for the next one of a long
// queue. The bound applies to each depth and those below it, so the subtasks of waiting tasks still start.
const maxLentPerSlot = 16

// Lend sets whether a running task waits for subtasks. The task must be the last of its span.
func (w *Worker) Lend(now time.Time, job protocol.CID, k protocol.Key, waits bool) []effect.Effect {
	at := slices.IndexFunc(w.running, func(x workItem) bool { return x.is(job, k) })
	if at < 0 {
		return nil
	}
	w.running[at].lent = waits
	w.running[at].isParent = true
	return w.fill(now)
}

// Lent returns the number of running tasks that wait for subtasks.
func (w *Worker) Lent() int { return w.lentFrom(0) }

// lentFrom is like Lent for the tasks of at least the given depth.
func (w *Worker) lentFrom(depth int) (n int) {
	for i := range w.running {
		if x := &w.running[i]; x.lent && x.turn.Depth >= depth {
			n++
		}
	}
	return n
}

// hasEnoughParents reports whether a ticket is for functions, and too many like them already wait here.
func (w *Worker) hasEnoughParents(t *ticket) bool {
	limit := maxLentPerSlot * w.slots
	mayLend := t.turn.InProcess && !t.builtin
	return mayLend && len(w.running) >= limit && w.lentFrom(t.turn.Depth) >= limit
}
