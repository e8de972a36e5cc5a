package calls

import "slices"

// A worker on a suspected node keeps its state and its calls, because the node may only be cut off for a
// moment. It is given up only when another node could take over. Giving it up closes its stream, so
// the caller never hears from two workers about one call.
//
// All methods in this file require Session.mu.

// noteAbsent handles the workers whose nodes are no longer among the places. changed is closed if
// those are outdated.
func (s *Session) noteAbsent(changed <-chan struct{}) {
	for _, w := range s.workers {
		listed := slices.ContainsFunc(s.places, func(p Node) bool { return p.ID == w.place.ID })
		w.suspected = !listed && s.mesh.Suspected(w.place.ID)
		switch {
		case listed || w.retired:
		case w.suspected:
			starting := !w.started && w.stop != nil
			if starting && s.pickNode() != nil { // it has nothing to lose, even as a process
				s.abandon(w)
			}
		case isClosed(changed): // its node may have just returned
		case w.started: // its node is draining or paused
			w.retired = true
			if len(w.assigned) == 0 {
				w.stop()
			}
		}
	}
}

func isClosed(ch <-chan struct{}) bool {
	select {
	case <-ch:
		return true
	default:
		return false
	}
}

// hedge gives up one suspected worker whose calls or whose share of the pool another node can take.
// The worker of a process has no substitute.
func (s *Session) hedge() {
	if s.o.Now {
		return
	}
	for _, w := range s.workers {
		if w.suspected && w.started && s.hasSubstitute(w) {
			s.abandon(w)
			return
		}
	}
}

func (s *Session) hasSubstitute(w *worker) bool {
	owes := len(w.assigned) > 0
	if owes && slices.ContainsFunc(s.workers, (*worker).available) {
		return true
	}
	needed := owes || s.queue.peek() != nil
	return needed && s.pickNode() != nil
}

func (s *Session) abandon(w *worker) {
	w.retired = true
	w.stop()
}

// expectReplies tells the mesh which nodes owe this session something.
func (s *Session) expectReplies() {
	for _, w := range s.workers {
		if len(w.assigned) > 0 || !w.ready && !w.paused {
			s.mesh.Expect(w.place.ID)
		}
	}
}
