package scheduler

import "time"

// Woke reports that this node was suspended for so long that its peers have closed their
// connections. They may have finished the tasks that it considers open, and cannot say so until
// they reconnect. The coordinator therefore stays passive for a moment, and then takes over like a
// new one, by first asking what it has missed.
func (s *Steward) Woke(now time.Time) []Effect {
	if len(s.role.coordinators) < 2 {
		return nil // no other node has coordinated the job
	}
	s.role.woke(now)
	if !s.role.acting {
		return nil
	}
	return s.stepDown(now, "this node was suspended")
}

// Waking reports whether the coordinator is still passive after Woke. The node must not announce
// itself as a coordinator during that time, so that the node that took over continues.
func (s *Steward) Waking(now time.Time) bool { return s.role.waking(now) }
