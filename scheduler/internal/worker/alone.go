package worker

import (
	"slices"
	"time"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/timing"
)

// A task that was running when its node crashed is a suspect, and next runs alone: no other task runs in the node's
// process meanwhile. The next crash then has one cause, and harms no neighbor. Scripts and other programs in
// subprocesses are not affected, because they cannot have been the cause.

// clearFor is how long a node starts no other task in its process after a suspect has asked for it. The suspect's
// coordinator asks again within that time.
const clearFor = 3 * timing.FullWait

// refusalForSuspect returns why the worker declines the offer of a suspect, or "".
func (w *Worker) refusalForSuspect(now time.Time, t *protocol.Turn) string {
	if !t.Alone {
		return ""
	}
	w.clearUntil = now.Add(clearFor)
	if w.clashes(t) {
		return "the task must run alone after a crash, and other functions still run here"
	}
	return ""
}

// awaitsSuspect reports whether a ticket is passed over, and keeps its place, because a suspect runs or is about to.
func (w *Worker) awaitsSuspect(now time.Time, t *ticket) bool {
	return t.turn.InProcess && !t.turn.Alone && (now.Before(w.clearUntil) || w.clashes(&t.turn))
}

// clashes reports whether a task must not start beside the running ones.
func (w *Worker) clashes(t *protocol.Turn) bool {
	excludes := func(x workItem) bool { return x.turn.InProcess && (x.turn.Alone || t.Alone) }
	return t.InProcess && slices.ContainsFunc(w.running, excludes)
}

// mustGiveBack reports whether the next queued task clashes with a running one, as after a late award or a steal.
func (w *Worker) mustGiveBack(now time.Time, x *workItem) bool {
	clashes := w.clashes(&x.turn)
	switch {
	case x.turn.Alone && clashes:
		w.clearUntil = now.Add(clearFor)
	case x.turn.Alone:
		w.clearUntil = time.Time{}
	}
	return clashes
}
