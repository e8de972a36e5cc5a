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

// suspects keeps other tasks away from those of one worker.
type suspects struct {
	w          *Worker
	clearUntil time.Time // see clearFor
}

// refusal returns why the worker declines the offer of a suspect, or "".
func (s *suspects) refusal(now time.Time, t *protocol.Turn) string {
	if !t.Alone {
		return ""
	}
	s.clearUntil = now.Add(clearFor)
	if s.clashes(t) {
		return "the task must run alone after a crash, and other functions still run here"
	}
	return ""
}

// holdBack reports whether a ticket is passed over, and keeps its place, because a suspect runs or is about to.
func (s *suspects) holdBack(now time.Time, t *ticket) bool {
	isNeighbor := t.turn.InProcess && !t.turn.Alone
	return isNeighbor && (now.Before(s.clearUntil) || s.clashes(&t.turn))
}

// clashes reports whether a task must not start beside the running ones. One that waits may be waiting for it.
func (s *suspects) clashes(t *protocol.Turn) bool {
	excludes := func(x workItem) bool { return x.turn.InProcess && !x.lent && (x.turn.Alone || t.Alone) }
	return t.InProcess && slices.ContainsFunc(s.w.running, excludes)
}

// mustGiveBack reports whether the next queued task clashes with a running one, as after a late award or a steal.
func (s *suspects) mustGiveBack(now time.Time, x *workItem) bool {
	clashes := s.clashes(&x.turn)
	switch {
	case x.turn.Alone && clashes:
		s.clearUntil = now.Add(clearFor)
	case x.turn.Alone:
		s.clearUntil = time.Time{}
	}
	return clashes
}
