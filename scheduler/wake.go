package scheduler

import (
	"time"

	"github.com/meshnode/meshnode/protocol"
)

// Woke tells that this node has stood still for so long that the others have given up their
// connections to it. They may have done all that it takes for open, and cannot say so before
// they are connected again. So it is no steward for a moment, and then takes over as a new
// one does: it asks what it has missed first.
func (s *Steward) Woke(now time.Time) []Effect {
	if len(s.stewards) < 2 {
		return nil // nobody else has looked after the job
	}
	s.awake = now.Add(protocol.RankWait)
	s.ranked = s.awake // who ranks before it could not be heard until then
	if !s.acting {
		return nil
	}
	return s.standBack(now, "this node has stood still")
}

// Waking reports whether this node is no steward yet after Woke. It does not say then that it
// looks after the job: who has taken over goes on.
func (s *Steward) Waking(now time.Time) bool { return now.Before(s.awake) }
