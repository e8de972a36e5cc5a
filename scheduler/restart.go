package scheduler

import (
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// Restart is a node's announcement that its scripts and replicas go on while it starts a new process (rule R29).
type Restart struct {
	Boot uint64 // of the new process
	Done bool   // that process has adopted them, and sends heartbeats
}

// SetRestarts sets the announcements that have not expired. It must precede SetNodes. The coordinator may keep the map.
func (s *Steward) SetRestarts(restarts map[peer.ID]Restart) {
	if s.plan.traits.Scripts {
		s.claims.restarts = restarts
	}
}

// awaitsAdoption reports whether a claim stays although its node is offline or does not list it. Once the new process
// has confirmed a claim, it is like any other.
func (t *claimTracker) awaitsAdoption(c claim) bool {
	restart, announced := t.restarts[c.by]
	return announced && c.boot != restart.Boot
}

// renewAwaited extends the expired claims that await their adoption.
func (t *claimTracker) renewAwaited(now time.Time) {
	isDue := func(c claim) bool { return !c.until.After(now) && t.awaitsAdoption(c) }
	for _, claims := range []*claimIndex{t.primary, t.backup} {
		for id := range t.restarts {
			for k := range claims.by[id] {
				if c := claims.of[k]; isDue(c) {
					c.until = now.Add(t.plan.traits.Timeouts.Claim)
					claims.set(k, c)
				}
			}
		}
	}
}

// awaitRestarts prolongs a takeover while a node restarts, because this coordinator has not heard what that one runs.
func (s *Steward) awaitRestarts(now time.Time) {
	if !s.role.acting || s.role.inCharge(now) {
		return
	}
	for _, restart := range s.claims.restarts {
		if !restart.Done {
			s.role.collectClaims(now.Add(s.plan.traits.Timeouts.Takeover))
		}
	}
}
