package scheduler

import (
	"time"

	"github.com/meshnode/meshnode/protocol"
)

// RestEvery is how often a resting coordinator needs a periodic Tick. It is well below the life of a ticket.
const RestEvery = time.Second

// Resting reports whether the job is a script that only waits: no node holds or has been offered one of its
// tasks. Thousands of those may be queued, and what concerns them arrives as a message. The caller may then
// tick it every RestEvery, and omit the heartbeats that claim none of its tasks.
func (s *Steward) Resting() bool {
	return s.waits && s.claims.empty() && len(s.offers.open) == 0 && !s.gang.deciding()
}

// noteRest records whether a Tick has left nothing to do until an event arrives.
func (s *Steward) noteRest(now time.Time) {
	openScript := s.plan.Manifest.Policy.Script && !s.plan.complete() && s.plan.Ledger.Fact(protocol.Stopped) == nil
	blocked := s.role.inCharge(now) && (s.waiting != "" || len(s.auction.tickets.at)+len(s.gang.places.at) > 0)
	s.waits = openScript && (!s.role.acting || blocked)
	if s.Resting() { // without heartbeats, these would be outdated when a task is awarded
		s.claims.forgetHeartbeats()
	}
}
