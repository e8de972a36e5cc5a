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

// maxBackingOff bounds the tasks of one job that wait on a node for their next attempts.
const maxBackingOff = 256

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

// BackOff is like Lend for a task that waits for its next attempt. A draining worker returns such a task.
func (w *Worker) BackOff(now time.Time, job protocol.CID, k protocol.Key, waits bool) []effect.Effect {
	at := slices.IndexFunc(w.running, func(x workItem) bool { return x.is(job, k) })
	if at < 0 {
		return nil
	}
	w.running[at].lent = waits
	w.running[at].backsOff = waits
	if waits && w.draining {
		return w.vacate(func(x *workItem) bool { return x.backsOff })
	}
	return w.fill(now)
}

// Lent returns the number of running tasks that wait for subtasks or for their next attempts.
func (w *Worker) Lent() int { return w.parents.total() }

// parents answers questions about the tasks and calls of one worker that wait for subtasks.
type parents struct{ w *Worker }

func (p parents) total() int { return p.count(func(*workItem) bool { return true }) }

// count returns the number of matching tasks that have lent their slots.
func (p parents) count(match func(*workItem) bool) (n int) {
	for i := range p.w.running {
		if x := &p.w.running[i]; x.lent && match(x) {
			n++
		}
	}
	return n
}

// holdBack reports whether a ticket is for functions, and too many like them already wait here.
func (p parents) holdBack(t *ticket) bool {
	limit := maxLentPerSlot * p.w.slots
	mayLend := t.turn.InProcess && !t.builtin
	if !mayLend || len(p.w.running) < min(limit, maxBackingOff) {
		return false
	}

	isAlike := func(x *workItem) bool {
		return !x.backsOff && x.turn.Depth >= t.turn.Depth && priorityOf(&x.turn) >= t.priority
	}
	isSibling := func(x *workItem) bool { return x.backsOff && x.job == t.of.job }
	return p.count(isAlike) >= limit || p.count(isSibling) >= maxBackingOff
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

// drainBars reports whether a drain keeps out new work of the given depth. It lets in what a parent may be waiting for.
func (p parents) drainBars(depth int) bool {
	return p.w.draining && !p.anyWaits(func(_ Caller, parentDepth int) bool { return parentDepth < depth })
}

// drainBarsCall reports whether a drain keeps a handler from beginning another call. A pool does not know its depth, so
// one of this node may belong to any other function that waits here.
func (p parents) drainBarsCall(s callSlot) bool {
	if !s.by.InProcess || !p.drainBars(s.by.Depth) {
		return false
	}
	return !s.by.IsLocal || !p.anyWaits(func(parent Caller, _ int) bool { return parent.family() != s.by.family() })
}

// anyWaits reports whether a matching task or call waits for subtasks, and is allowed to finish. A task has the zero Caller.
func (p parents) anyWaits(match func(by Caller, depth int) bool) bool {
	isTask := func(x *workItem) bool { return !x.backsOff && match(Caller{}, x.turn.Depth) }
	isCall := func(s callSlot) bool { return s.lent && match(s.by, s.by.Depth) }
	return !p.w.stopping && (p.count(isTask) > 0 || slices.ContainsFunc(p.w.calls.held, isCall))
}
