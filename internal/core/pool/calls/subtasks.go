package calls

import (
	"slices"

	"github.com/meshnode/meshnode/protocol"
)

// The sessions of a recursion are many and brief, and all want the same slots. This file keeps them out of each other's
// way, and ends the work that their callers no longer want.

// noteParent records that a worker's current call has subtasks.
func (s *Session) noteParent(w *worker) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(w.assigned) > 0 {
		w.assigned[0].isParent = true
	}
}

// tieBreaker ranks the place with index i among those that seem equally free. Loads are reported late, so sessions
// of subtasks would otherwise all choose the same nodes. The first place, which is usually this node, stays first.
func (s *Session) tieBreaker(i int) int {
	if s.o.Depth == 0 || i == 0 {
		return i
	}
	others := uint64(len(s.places) - 1)
	return 1 + int((uint64(i)+s.id%others)%others)
}

// dismissIdle stops the workers that a session of subtasks has no calls for. Each would otherwise keep its stream and
// its resources, and take a turn in its node's slots. The caller must hold s.mu.
func (s *Session) dismissIdle() {
	if s.o.Depth == 0 || s.o.Program.Kind != protocol.Func || s.queue.peek() != nil {
		return
	}
	for _, w := range s.workers {
		if len(w.assigned) == 0 && w.stop != nil {
			s.abandon(w)
		}
	}
}

// stopIfUseless stops a Go function that runs only canceled calls, which cancels its subtasks too. Unlike a command,
// it costs nothing to start again. The caller must hold s.mu.
func (s *Session) stopIfUseless(w *worker) {
	isWanted := func(c *call) bool { return !c.done }
	if s.o.Program.Kind == protocol.Func && !s.o.Now && len(w.assigned) > 0 && !slices.ContainsFunc(w.assigned, isWanted) {
		s.abandon(w)
	}
}
