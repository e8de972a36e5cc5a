package view

import (
	"bytes"
	"cmp"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/net/mesh/load"
)

// Reasons why a member is in StateSuspect.
const (
	// DoubtConnection means that this node's connection to the member closed and cannot be
	// reopened. The member does not count as live.
	DoubtConnection = "connection"
	// DoubtProbes means that some node's probe went unanswered and the member has not refuted yet.
	// It may only be busy, so it still counts as live.
	DoubtProbes = "probes"
)

// rttDivisor gives a new sample a weight of 1/8 in the smoothed round trip, as in RFC 6298.
const rttDivisor = 8

// memberHints is what load reports and the failure detector's messages reveal about one run of a
// member. It does not affect the member's state.
type memberHints struct {
	load           load.Load
	seq            uint64
	since          time.Time // when the report arrived
	end            time.Time // when the report expires
	lasts          bool      // it does not while the member is up
	capabilitiesID []byte    // the hash of load.Has

	incarnation  uint32    // the highest known incarnation
	suspectUntil time.Time // when the current suspicion ends at the latest
	rtt          time.Duration
}

// expire drops an expired report.
func (h *memberHints) expire(now time.Time, up bool) {
	if now.After(h.end) && !(h.lasts && up) {
		h.load, h.capabilitiesID = load.Load{}, nil
	}
}

// apply stores a newer report.
func (h *memberHints) apply(r load.Report, now time.Time) {
	known := h.load
	h.load, h.seq, h.since = r.Load, r.Seq, now
	h.end = now.Add(time.Duration(r.TTL) * time.Second)
	h.lasts = r.Lasts()
	switch {
	case r.Capabilities != nil:
		h.load.Has, h.load.Partial = r.Capabilities.Has, r.Capabilities.Partial
		h.capabilitiesID = r.CapabilitiesID
	case bytes.Equal(h.capabilitiesID, r.CapabilitiesID):
		h.load.Has, h.load.Partial = known.Has, known.Partial
	default:
		h.capabilitiesID = nil // the capabilities changed; a later report will carry them
	}
}

// ApplyReport stores a load report. fresh is false if the author's run is unknown, or if a newer
// report is stored, in which case since is when that one arrived.
func (v *View) ApplyReport(p peer.ID, r load.Report, now time.Time) (fresh bool, since time.Time) {
	v.mu.Lock()
	defer v.mu.Unlock()
	s := v.known[p]
	if s == nil || s.meta.Boot != r.Boot {
		return false, time.Time{}
	}
	if r.Seq <= s.hints.seq {
		return false, s.hints.since
	}
	s.hints.apply(r, now)
	return true, now
}

// RecordRTT records the duration of a probe of p.
func (v *View) RecordRTT(p peer.ID, rtt time.Duration, now time.Time) {
	v.mu.Lock()
	defer v.mu.Unlock()
	s := v.known[p]
	if s == nil {
		return
	}
	s.heard = now
	s.hints.rtt = cmp.Or(s.hints.rtt, rtt)
	s.hints.rtt += (rtt - s.hints.rtt) / rttDivisor
}

// RecordSuspicion records that the failure detector suspects p. The suspicion ends when p refutes
// it with a higher incarnation or dies, and at the latest at until.
func (v *View) RecordSuspicion(p peer.ID, incarnation uint32, until time.Time) {
	v.mu.Lock()
	defer v.mu.Unlock()
	s := v.known[p]
	if s == nil || p == v.self || incarnation < s.hints.incarnation {
		return
	}
	s.hints.incarnation = incarnation
	if s.up {
		s.hints.suspectUntil = until
	}
}

// Incarnation returns the highest known incarnation of p.
func (v *View) Incarnation(p peer.ID) uint32 {
	v.mu.Lock()
	defer v.mu.Unlock()
	if s := v.known[p]; s != nil {
		return s.hints.incarnation
	}
	return 0
}

// returnGrace is how long a member counts as having just returned.
const returnGrace = 3 * time.Second

// JustReturned reports whether the named member, which may be this node, was offline until a moment
// ago. It was asleep or cut off during its probes, so its suspicions are not credible.
func (v *View) JustReturned(name string, now time.Time) bool {
	p, err := peer.Decode(name)
	if err != nil {
		return false
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	s := v.known[p]
	return s != nil && now.Sub(s.returned) < returnGrace
}

// FirstReturn returns the earliest time after since at which a member came back without having
// restarted, or this node woke up. It returns the zero time if neither has happened.
func (v *View) FirstReturn(since time.Time) (first time.Time) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, s := range v.known {
		if s.returned.After(since) && (first.IsZero() || s.returned.Before(first)) {
			first = s.returned
		}
	}
	return first
}

// RecordWake records that this node has resumed after a pause.
func (v *View) RecordWake(now time.Time) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if s := v.known[v.self]; s != nil {
		s.returned = now
	}
}

// RecordAlive records that p is alive in the given incarnation.
func (v *View) RecordAlive(p peer.ID, incarnation uint32) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if s := v.known[p]; s != nil && incarnation > s.hints.incarnation {
		s.hints.incarnation, s.hints.suspectUntil = incarnation, time.Time{}
	}
}

// displayState returns the state to show for the member. It includes the failure detector's
// suspicion, which has no other effect.
func (s *memberState) displayState(now time.Time) (state, doubt string) {
	state = s.state()
	switch {
	case state == StateSuspect:
		return state, DoubtConnection
	case state == StateAlive && now.Before(s.hints.suspectUntil):
		return StateSuspect, DoubtProbes
	}
	return state, ""
}

// EachLivePeer calls f for every live member except this node. f must not call the view.
func (v *View) EachLivePeer(f func(Meta, load.Load)) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, p := range v.alive {
		if s := v.known[p]; s != nil && p != v.self {
			f(s.meta, s.hints.load)
		}
	}
}
