package scheduler

import (
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// role decides whether this node is the job's active coordinator. There is no election: a coordinator
// acts while all those that rank before it are silent, so two may act at once.
//
// Invariants:
//   - A coordinator's silence is measured from ranked at the earliest, so a change of the list never
//     makes this node take over from one that it has had no time to hear.
//   - After a takeover, this node only collects claims until since.
type role struct {
	node         peer.ID               // this node
	coordinators []peer.ID             // in rank order
	ranked       time.Time             // when coordinators last changed
	heard        map[peer.ID]time.Time // the last heartbeat of each other coordinator
	awake        time.Time             // this node stays passive until then; see Steward.Woke
	awaitsHeirs  bool                  // this node stays passive; see Steward.SetAwaitsHeirs
	acting       bool
	since        time.Time  // when this node became active, plus the timeout of a takeover
	steppedDown  time.Time  // when it last became passive
	takeovers    *Takeovers // may be nil

	vouched func(peer.ID) time.Time // see Parking.SetVouched; may be nil
	idle    time.Time               // when the job was last known to have no claims
}

func newRole(self peer.ID) role { return role{node: self, heard: map[peer.ID]time.Time{}} }

func (r *role) setCoordinators(now time.Time, ids []peer.ID) {
	if !slices.Equal(ids, r.coordinators) {
		r.coordinators = ids
		r.ranked = now
	}
}

// expectSilence keeps the other coordinators' silence up to now from causing a takeover.
func (r *role) expectSilence(now time.Time) {
	if now.After(r.ranked) {
		r.ranked = now
	}
}

// lastHeard returns when another coordinator last sent a heartbeat, or the zero time.
func (r *role) lastHeard(id peer.ID) time.Time {
	return r.heard[id]
}

// hasTurn reports whether this node is a coordinator, and every higher-ranked one has been silent for
// protocol.RankWait. A busy node waits longer before it takes over, but that makes no active one step down.
func (r *role) hasTurn(now time.Time) bool {
	rank := slices.Index(r.coordinators, r.node)
	if rank < 0 || r.waking(now) || r.awaitsHeirs {
		return false
	}
	wait := protocol.RankWait
	if !r.acting {
		wait = r.takeovers.RankWait()
	}
	for _, id := range r.coordinators[:rank] {
		if r.silence(now, id) < wait {
			return false
		}
	}
	return true
}

// silence returns how long another coordinator has owed this one a heartbeat. It is 0 for any other node.
func (r *role) silence(now time.Time, id peer.ID) time.Duration {
	if !slices.Contains(r.coordinators, id) || !slices.Contains(r.coordinators, r.node) {
		return 0
	}
	silence := min(now.Sub(r.lastHeard(id)), now.Sub(r.ranked))
	if r.vouched == nil {
		return silence
	}
	return min(silence, max(now.Sub(r.vouched(id)), now.Sub(r.idle)))
}

// heardSince reports whether another coordinator has sent a heartbeat since the given time.
func (r *role) heardSince(at time.Time) bool {
	for id, last := range r.heard {
		if id != r.node && last.After(at) {
			return true
		}
	}
	return false
}

// takeOver makes this node active. It collects claims until the given time.
func (r *role) takeOver(until time.Time) {
	r.acting = true
	r.since = until
}

// collectClaims makes this node wait for claims again, as after a takeover. It never shortens a wait.
func (r *role) collectClaims(until time.Time) {
	if until.After(r.since) {
		r.since = until
	}
}

// skipTakeover ends the wait for claims.
func (r *role) skipTakeover(now time.Time) { r.since = now }

func (r *role) stepDown(now time.Time) {
	r.acting = false
	r.steppedDown = now
}

// actedSince reports whether this node has been active since the given time.
func (r *role) actedSince(at time.Time) bool { return r.acting || r.steppedDown.After(at) }

// inCharge reports whether this node is active and has finished taking over.
func (r *role) inCharge(now time.Time) bool { return r.acting && !now.Before(r.since) }

// woke keeps this node passive until its peers have had time to reconnect.
func (r *role) woke(now time.Time) {
	r.awake = now.Add(protocol.RankWait)
	r.ranked = r.awake // higher-ranked coordinators cannot be heard before then
}

func (r *role) waking(now time.Time) bool { return now.Before(r.awake) }

// updateRole makes this node active if every higher-ranked coordinator has been silent for
// protocol.RankWait, and passive otherwise.
func (s *Steward) updateRole(now time.Time) []Effect {
	turn := s.role.hasTurn(now)
	if turn == s.role.acting {
		return nil
	}
	if !turn {
		return s.stepDown(now, "a higher-ranked coordinator is active")
	}
	isNew := s.plan.Ledger.isEmpty() // or the node that mentioned the job is about to send its records
	if !isNew && !s.role.takeovers.allow(now) {
		return nil
	}

	s.role.takeOver(now.Add(s.plan.traits.Timeouts.Takeover))
	s.history.note(now, protocol.Event{Kind: protocol.EventSteward, Peer: s.self, Text: "offers the tasks from now on"})
	noted := Noted{Job: s.plan.Job, What: "stewardship taken up", Peer: s.self}
	if s.role.coordinators[0] != s.self {
		noted.Why = "the coordinators before this node are silent"
	}
	out := []Effect{noted}
	if isNew {
		return out
	}
	for _, id := range s.role.coordinators {
		if id != s.self {
			out = append(out, Send{To: id, Message: s.plan.Ledger.Announce(true, true)})
		}
	}
	return out
}

// stepDown makes this node passive.
func (s *Steward) stepDown(now time.Time, why string) []Effect {
	s.role.stepDown(now)
	s.history.note(now, protocol.Event{Kind: protocol.EventSteward, Peer: s.self, Text: "steps down: " + why})
	return append(s.placer.giveUp(), Noted{Job: s.plan.Job, What: "stewardship given up", Peer: s.self})
}

// Woke reports that this node was suspended for so long that its peers have closed their
// connections. They may have finished the tasks that it considers open, and cannot say so until
// they reconnect. The coordinator therefore stays passive for a moment, and then takes over like a
// new one, by first asking what it has missed.
func (s *Steward) Woke(now time.Time) []Effect {
	s.SetAwake(now)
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

// SetAwaitsHeirs sets whether this node has left the job to others when it last stopped, and has no news of it yet
// (rule R30). It then decides nothing, and the node must not mention the job to its peers.
func (s *Steward) SetAwaitsHeirs(now time.Time, awaits bool) {
	if s.role.awaitsHeirs && !awaits { // the other coordinators have had no reason to send heartbeats
		s.role.expectSilence(now)
	}
	s.role.awaitsHeirs = awaits
}

// AwaitsHeirs returns the value of SetAwaitsHeirs.
func (s *Steward) AwaitsHeirs() bool { return s.role.awaitsHeirs }
