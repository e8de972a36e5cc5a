package worker

import (
	"slices"
	"time"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/alloc"
	"github.com/meshnode/meshnode/scheduler/internal/effect"
)

// A function that waits for subtasks lends its slots, and takes them back at once when they end, even if that
// oversubscribes the node. It keeps its memory, GPUs and named resources.

// maxLentPerSlot bounds the tasks that wait on a node. Without it, each would make room for the next one of a long
// queue. A task counts only against tickets of at most its depth and priority, so the subtasks of waiting tasks still
// start, and so do more urgent jobs.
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
func (w *Worker) Lent() int { return w.parents.countFrom(0, -protocol.MaxPriority) }

// parents answers questions about the tasks and calls of one worker that wait for subtasks.
type parents struct{ w *Worker }

// countFrom returns the number of tasks of at least the given depth and priority.
func (p parents) countFrom(depth, priority int) (n int) {
	w := p.w
	for i := range w.running {
		if x := &w.running[i]; x.lent && x.turn.Depth >= depth && priorityOf(&x.turn) >= priority {
			n++
		}
	}
	return n
}

// holdBack reports whether a ticket is for functions, and too many like them already wait here.
func (p parents) holdBack(t *ticket) bool {
	w := p.w
	limit := maxLentPerSlot * w.slots
	mayLend := t.turn.InProcess && !t.builtin
	return mayLend && len(w.running) >= limit && p.countFrom(t.turn.Depth, t.priority) >= limit
}

// block reports whether a request needs what the parents hold. It must then keep no room from
// others, because those may be the subtasks without which nothing ends.
func (p parents) block(r alloc.Request) bool {
	w := p.w
	var held []alloc.Grant
	for i := range w.running {
		if x := &w.running[i]; x.lent {
			held = append(held, x.grant)
		}
	}
	for _, s := range w.calls.held {
		if l := w.leases[s.id]; s.lent && l != nil {
			held = append(held, l.grant)
		}
	}
	if len(held) == 0 {
		return false
	}

	pool := w.pool.Empty()
	for _, g := range held {
		pool.Claim(g)
	}
	_, fits := pool.Find(r)
	return !fits
}
