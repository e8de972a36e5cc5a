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
	return s.waits && len(s.offers) == 0 && len(s.claims.of) == 0 && len(s.backups.of) == 0
}

// noteRest records whether a Tick has left nothing to do until an event arrives.
func noteRest(s *Steward, now time.Time) {
	s.waits = s.plan.Manifest.Policy.Script && !s.plan.complete() && s.plan.Ledger.Fact(protocol.Stopped) == nil &&
		(!s.acting || !now.Before(s.since) && (s.waiting != "" || len(s.tickets.at) > 0))
	if s.Resting() { // without heartbeats, these would be outdated when a task is awarded
		clear(s.boots)
		clear(s.runs)
	}
}
