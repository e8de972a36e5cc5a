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

// refusalForSuspects returns why the worker declines an offer because of a suspect, or "".
func (w *Worker) refusalForSuspects(now time.Time, t *protocol.Turn) string {
	if t.Alone {
		w.clearUntil = now.Add(clearFor)
	}
	switch {
	case t.Alone && w.clashes(t):
		return "the task must run alone after a crash, and other functions still run here"
	case w.clashes(t), t.InProcess && !t.Alone && now.Before(w.clearUntil):
		return "a task must run alone here after a crash"
	}
	return ""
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
