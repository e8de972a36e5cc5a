package view

import (
	"bytes"
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/net/mesh/link"
	"github.com/meshnode/meshnode/internal/core/net/mesh/load"
)

// DeadRetention is how long a member stays in the view after it died or left.
const DeadRetention = 10 * time.Minute

// States of a member.
const (
	StateAlive   = "alive"
	StateSuspect = "suspect" // see Member.Doubt
	StateDead    = "dead"    // the failure detector declared it dead
	StateLeft    = "left"    // it announced its departure
	// StateAway is the state of an offline member that the view does not know, because it went offline
	// before this node started or longer ago than the view remembers.
	StateAway = "away"
)

// Member describes a node, possibly this one, as this node sees it.
type Member struct {
	ID       peer.ID
	Name     string
	State    string // StateAlive, StateSuspect, StateDead, StateLeft
	Self     bool
	Addrs    []string // each ends in /p2p/ID
	Version  string
	Boot     uint64
	Slots    int
	Draining bool // it accepts no new work and no new replicas
	Paused   bool // it accepts no work for now, and Slots is 0
	Load     load.Load
	LastSeen time.Time // when it was last heard from directly; the current time for this node
	Region   string

	Doubt string        // in StateSuspect: DoubtConnection or DoubtProbes
	RTT   time.Duration // the smoothed probe round trip; 0 before the first ack

	Since     time.Time // when State last changed
	Turned    time.Time // when it last became alive or stopped being alive
	Suspected int       // how often this node has suspected it since it entered the view
	Died      int       // how often it was declared dead since it entered the view
}

// View tracks which members are alive. It combines the failure detector's verdicts, this node's own
// suspicion of members that it cannot reconnect to, and farewells. Its methods do not block.
type View struct {
	self     peer.ID
	isMember func(peer.ID) bool            // reports whether a peer has a valid certificate chain
	Watch    func(p peer.ID, state string) // called on every state change with the lock held; may be nil

	mu      sync.Mutex
	known   map[peer.ID]*memberState
	alive   []peer.ID          // sorted
	changed lifetime.Broadcast // when alive or a member's draining or paused flag changes
}

// memberState is the view's entry for one member.
type memberState struct {
	meta    Meta
	up      bool // according to the failure detector
	suspect bool // according to this node
	left    bool // according to the member itself
	// contested means that the failure detector declared the member dead but this node still
	// receives from it. It counts as up.
	contested bool
	since     time.Time
	returned  time.Time // when the same run came back after being declared dead
	heard     time.Time
	addrs     []string // meta's addresses, formatted for display
	hints     memberHints
	history   history
}

// New returns an empty view for the node self. isMember must not call the view.
func New(self peer.ID, member func(peer.ID) bool) *View {
	return &View{self: self, isMember: member, known: map[peer.ID]*memberState{}}
}

func (s *memberState) state() string {
	switch {
	case s.left:
		return StateLeft
	case !s.up:
		return StateDead
	case s.suspect:
		return StateSuspect
	}
	return StateAlive
}

// MarkUp records that the failure detector considers p alive.
func (v *View) MarkUp(p peer.ID, m Meta, now time.Time) {
	v.mu.Lock()
	defer v.mu.Unlock()
	s := v.known[p]
	if s == nil {
		s = &memberState{heard: now}
		v.known[p] = s
	}
	if s.left && s.meta.Boot == m.Boot {
		return // outdated gossip about a member that has left
	}
	if !s.up && !s.since.IsZero() && s.meta.Boot == m.Boot {
		s.returned = now
	}
	if !s.up || s.left || s.meta.Boot != m.Boot {
		s.since = now
	}
	if s.meta.Boot != m.Boot {
		s.hints = memberHints{}
	}
	changed := s.meta.Draining != m.Draining && p != v.self || s.meta.Paused() != m.Paused()
	if s.addrs == nil || !slices.EqualFunc(s.meta.Addrs, m.Addrs, bytes.Equal) {
		s.addrs = link.WithID(m.Multiaddrs(), p)
	}
	s.meta, s.up, s.left, s.suspect, s.contested = m, true, false, false, false
	v.update()
	if changed {
		v.changed.Notify()
	}
}

// MarkDown records that the failure detector declared p dead.
func (v *View) MarkDown(p peer.ID, now time.Time) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if s := v.known[p]; s != nil && s.up {
		s.up, s.suspect, s.contested, s.since = false, false, false, now
		// Memberlist soon forgets a dead member, and then takes it back without a refutation.
		s.hints.suspectUntil = time.Time{}
		v.update()
	}
}

// MarkUnreachable records that p cannot be dialed, and reports whether that changed its state.
func (v *View) MarkUnreachable(p peer.ID) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	s := v.known[p]
	if s == nil || s.state() != StateAlive {
		return false
	}
	s.suspect = true
	v.update()
	return true
}

// MarkConnected records a new connection to p.
func (v *View) MarkConnected(p peer.ID, now time.Time) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if s := v.known[p]; s != nil {
		s.suspect, s.heard = false, now
		v.update()
	}
}

// MarkLeft records the farewell of the given run of p, and reports whether it is new.
func (v *View) MarkLeft(p peer.ID, boot uint64, now time.Time) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	s := v.known[p]
	if s == nil || s.left || s.meta.Boot != boot {
		return false
	}
	s.left, s.up, s.contested, s.since = true, false, false, now
	v.update()
	return true
}

// MarkHeard records that a packet arrived from p.
func (v *View) MarkHeard(p peer.ID) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if s := v.known[p]; s != nil {
		s.heard = time.Now()
	}
}

// update records each member's state and publishes the live set if it has changed. The caller holds
// v.mu and calls it after every change.
func (v *View) update() {
	alive, now := []peer.ID{v.self}, time.Now()
	for p, s := range v.known {
		state := s.state()
		if v.Watch != nil && s.history.state != state {
			v.Watch(p, state)
		}
		s.history.observe(state, now)
		if state == StateAlive && p != v.self && v.isMember(p) {
			alive = append(alive, p)
		}
	}
	slices.Sort(alive)
	if slices.Equal(alive, v.alive) {
		return
	}
	v.alive = alive
	v.changed.Notify()
}

// Draining reports whether p has announced that it is draining.
func (v *View) Draining(p peer.ID) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	s := v.known[p]
	return s != nil && s.meta.Draining
}

// Refresh recomputes the live set, because certificates expire and may arrive after their members.
// It also drops expired reports and members that are long gone.
func (v *View) Refresh(now time.Time) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for p, s := range v.known {
		if p != v.self && !s.up && now.Sub(s.since) > DeadRetention {
			delete(v.known, p)
		}
		if p != v.self {
			s.hints.expire(now, s.up)
		}
	}
	v.update()
}

// Notify wakes the goroutines that wait for a change, for an event outside the view such as a
// change in another region.
func (v *View) Notify() { v.changed.Notify() }

// Live returns the sorted live members, including this node.
func (v *View) Live() []peer.ID {
	v.mu.Lock()
	defer v.mu.Unlock()
	return slices.Clone(v.alive)
}

// Change returns a channel that is closed when the live set or a draining or paused flag next changes.
func (v *View) Change() <-chan struct{} { return v.changed.Next() }

// State returns the state of p and when it came up or went down. The state is "" for an unknown
// peer.
func (v *View) State(p peer.ID) (state string, since time.Time) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if s := v.known[p]; s != nil {
		return s.state(), s.since
	}
	return "", time.Time{}
}

// NumUp counts the members that the failure detector considers up, including this node.
func (v *View) NumUp() int {
	v.mu.Lock()
	defer v.mu.Unlock()
	n := 0
	for _, s := range v.known {
		if s.up {
			n++
		}
	}
	return n
}

// Unverified returns the members that came up between the two times and whose certificates are
// unknown.
func (v *View) Unverified(after, before time.Time) []peer.ID {
	v.mu.Lock()
	defer v.mu.Unlock()
	var out []peer.ID
	for p, s := range v.known {
		cameUp := s.up && s.since.After(after) && s.since.Before(before)
		if cameUp && !v.isMember(p) {
			out = append(out, p)
		}
	}
	return out
}

// Peers returns all members in the view except this node.
func (v *View) Peers() []peer.ID {
	v.mu.Lock()
	defer v.mu.Unlock()
	out := make([]peer.ID, 0, len(v.known))
	for p := range v.known {
		if p != v.self {
			out = append(out, p)
		}
	}
	return out
}

// AddrsOf returns the addresses that p advertises.
func (v *View) AddrsOf(p peer.ID) []ma.Multiaddr {
	v.mu.Lock()
	defer v.mu.Unlock()
	if s := v.known[p]; s != nil {
		return s.meta.Multiaddrs()
	}
	return nil
}

// Members returns this node and all verified members in the view, sorted by ID.
func (v *View) Members() []Member {
	v.mu.Lock()
	defer v.mu.Unlock()
	var out []Member
	for p, s := range v.known {
		if p != v.self && !v.isMember(p) {
			continue
		}
		m := Member{
			ID: p, Name: s.meta.Name, Self: p == v.self, Version: s.meta.Version,
			Boot: s.meta.Boot, Slots: s.meta.Slots, Draining: s.meta.Draining, Paused: s.meta.Paused(), Load: s.hints.load.Clone(), LastSeen: s.heard,
			Addrs: slices.Clone(s.addrs), RTT: s.hints.rtt,
			Since: s.history.since, Turned: s.history.turned, Suspected: s.history.suspected, Died: s.history.died,
		}
		m.State, m.Doubt = s.displayState(time.Now())
		if m.Self {
			m.State, m.Doubt = StateAlive, ""
			m.LastSeen = time.Now()
		}
		out = append(out, m)
	}
	slices.SortFunc(out, func(a, b Member) int { return cmp.Compare(a.ID, b.ID) })
	return out
}

// Contest records that the failure detector declared p dead although this node still receives from
// it. It returns false if p was not up.
func (v *View) Contest(p peer.ID) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	s := v.known[p]
	if s == nil || !s.up || s.left {
		return false
	}
	s.contested = true
	return true
}

// Contested reports whether only this node considers p alive.
func (v *View) Contested(p peer.ID) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	s := v.known[p]
	return s != nil && s.contested
}

// Silent returns the members that have been both dead and silent for longer than d.
func (v *View) Silent(now time.Time, d time.Duration) []peer.ID {
	v.mu.Lock()
	defer v.mu.Unlock()
	var out []peer.ID
	for p, s := range v.known {
		longDead := s.state() == StateDead && now.Sub(s.since) > d
		if p != v.self && longDead && now.Sub(s.heard) > d {
			out = append(out, p)
		}
	}
	return out
}
