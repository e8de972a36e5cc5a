package worker

import (
	"slices"
	"time"

	"github.com/meshnode/meshnode/scheduler/internal/alloc"
	"github.com/meshnode/meshnode/scheduler/internal/effect"
)

// Every job ends with a small built-in task, which must not wait for hours behind the programs of
// other jobs. The rule is that a small built-in task waits only for other built-in tasks: if none is
// running, one starts even though all slots are taken or promised. Small means that it needs one slot,
// and no memory that is in use. A node therefore exceeds its slots by at most one task.

// spareSlot applies that rule to one worker.
type spareSlot struct{ w *Worker }

// exists reports whether programs use this node, and no built-in task does.
func (s spareSlot) exists() bool {
	w := s.w
	for i := range w.running {
		if w.running[i].isBuiltin() {
			return false
		}
	}
	return w.UsedSlots() > 0
}

// canBid reports whether the spare slot is free, and no open bid may have promised it.
func (s spareSlot) canBid() bool { return s.exists() && len(s.w.reserved) == 0 }

// wake wakes the coordinator of the first built-in task that waits, if it could have the spare slot.
func (s spareSlot) wake(now time.Time) []effect.Effect {
	w := s.w
	l := &w.waitlist
	if l.builtins == 0 || !w.accepts(0) || !s.canBid() {
		return nil
	}
	at := slices.IndexFunc(l.tickets, func(t *ticket) bool { return t.builtin && !l.silent[t.coordinator] && !w.holdsBack(now, t) })
	if at < 0 || now.Sub(l.tickets[at].woken) < wakeEvery {
		return nil
	}
	t := l.tickets[at]
	return []effect.Effect{effect.Send{To: t.coordinator, Message: t.wake(now)}}
}

// advance moves the first task that can start in the spare slot to the head of the queue, and
// returns its grant. It reports false if there is no such task.
func (s spareSlot) advance() (alloc.Grant, bool) {
	w := s.w
	if !s.exists() {
		return alloc.Grant{}, false
	}
	for i := range w.queue {
		if !w.queue[i].isBuiltin() {
			continue
		}
		if grant, free := w.pool.Find(w.sizer.demandOfTask(&w.queue[i]).Request); free {
			builtin := w.queue[i]
			w.queue = slices.Insert(slices.Delete(w.queue, i, i+1), 0, builtin)
			return grant, true
		}
	}
	return alloc.Grant{}, false
}
