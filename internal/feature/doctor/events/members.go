package events

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/disk/budget"
	"github.com/meshnode/meshnode/internal/base/quantity"
)

const (
	// silentGrace is how long a member may be silent without an event. This node needs that time to reconnect, or to
	// notice that the others are silent too.
	silentGrace = time.Minute
	// shortGrace is how long content may lack copies without an event, while repair makes them.
	shortGrace = 2 * time.Minute
)

// member is what this node knows of a member of its region.
type member struct {
	id       peer.ID
	name     string
	state    api.PeerState
	portable bool
	exited   bool           // its machine refuses connections, so the network works
	space    budget.Balance // zero unless it is a live storing member that has reported its load
}

// meshMarks records what has been reported about the members and the copies. Its methods are pure, like those of
// jobMark.
type meshMarks struct {
	// Online has the members that were seen alive, and have had no event since.
	Online map[peer.ID]bool `cbor:"1,keyasint,omitempty"`
	CutOff bool             `cbor:"2,keyasint,omitempty"`
	Copies *int             `cbor:"3,keyasint,omitempty"` // the fewest in a shortage that was reported, or nil
	// Full has the members whose stores were reported as full, and have not had ample room since.
	Full map[peer.ID]bool `cbor:"4,keyasint,omitempty"`

	absentSince map[peer.ID]time.Time
	shortSince  time.Time
}

// restartTimers forgets for how long things have been wrong, because this node has not watched them.
func (m *meshMarks) restartTimers() {
	m.absentSince, m.shortSince = nil, time.Time{}
}

// inDoubt reports whether members are absent that have had no event yet. This node may then be the absent one.
func (m *meshMarks) inDoubt() bool { return len(m.absentSince) > 0 }

// absences returns the events for the members that have gone offline. A member that is not listed was removed.
func (m *meshMarks) absences(now time.Time, self member, others []member) (out []api.MeshEvent) {
	silent := m.cutOffFrom(self, others)
	if m.CutOff && len(silent) == 0 { // the remaining members get time to reconnect
		m.CutOff = false
		m.restartTimers()
	}

	online, absentSince := map[peer.ID]bool{}, map[peer.ID]time.Time{}
	for _, p := range others {
		if p.state == api.Alive {
			online[p.id] = true
			continue
		}
		if !m.Online[p.id] {
			continue
		}
		since, known := m.absentSince[p.id]
		if !known {
			since = now
		}

		// A member that is restarted at once is only ever suspect.
		certain := p.state == api.Left || p.state != api.Away && p.exited
		overdue := p.state != api.Suspect && now.Sub(since) >= silentGrace
		if certain || overdue && len(silent) == 0 {
			out = append(out, absenceEvent(now, p))
			continue
		}
		online[p.id], absentSince[p.id] = true, since
		if overdue && !m.CutOff {
			m.CutOff = true
			text := "may be cut off, because it does not reach " + strings.Join(silent, ", ")
			out = append(out, nodeEvent(now, api.EventCutOff, self, text))
		}
	}
	m.Online, m.absentSince = online, absentSince
	return out
}

// cutOffFrom returns the names of the stationary members that have fallen silent, if this node is more likely to be
// the absent one: it reaches no member, or is on the smaller side, or its side has only portable nodes.
func (m *meshMarks) cutOffFrom(self member, others []member) (silent []string) {
	side, allPortable := 1, self.portable
	for _, p := range others {
		unreported := m.Online[p.id]
		explained := p.portable || p.exited || p.state == api.Left
		if p.state == api.Alive {
			side++
			allPortable = allPortable && p.portable
		} else if unreported && !explained {
			silent = append(silent, p.name)
		}
	}
	if side == 1 || side < len(silent) || allPortable {
		slices.Sort(silent)
		return silent
	}
	return nil
}

func absenceEvent(now time.Time, p member) api.MeshEvent {
	switch {
	case p.state == api.Left:
		return nodeEvent(now, api.EventNodeStopped, p, "was stopped")
	case p.portable:
		return nodeEvent(now, api.EventNodeAway, p, "is portable, and has gone offline")
	case p.state == api.Away:
		return nodeEvent(now, api.EventNodeOffline, p, "was lost or stopped while this node was not watching")
	case p.exited:
		return nodeEvent(now, api.EventNodeLost, p, "was lost: its process has ended without notice")
	}
	return nodeEvent(now, api.EventNodeLost, p, "was lost: it does not answer")
}

// nodeEvent returns an event about a member. The mesh does not record outages, so only the time tells two apart.
func nodeEvent(now time.Time, kind api.MeshEventKind, p member, what string) api.MeshEvent {
	return api.MeshEvent{
		ID: fmt.Sprintf("%s/%s/%d", kind, p.id, now.UnixMilli()), Kind: kind, Time: now, Text: "node " + p.name + " " + what,
		Name: p.name, Node: p.id,
	}
}

// fullStores returns the events for the stores that have filled up. A store refuses a write somewhat before only its
// reserve is left.
func (m *meshMarks) fullStores(now time.Time, members []member) (out []api.MeshEvent) {
	full := map[peer.ID]bool{}
	for _, p := range members {
		reserve := p.space.Reserve()
		isUnknown := p.space == budget.Balance{}
		switch {
		case m.Full[p.id] && (isUnknown || p.space.Free < 2*reserve):
			full[p.id] = true
		case !isUnknown && p.space.Free <= reserve+reserve/4:
			full[p.id] = true
			out = append(out, nodeEvent(now, api.EventStoreFull, p, "has a full store, with "+quantity.FormatBytes(p.space.Free)+" free"))
		}
	}
	m.Full = full
	return out
}

// shortage returns an event if content has begun to lack copies, or has fewer than were reported.
func (m *meshMarks) shortage(now time.Time, short api.Short) []api.MeshEvent {
	if m.CutOff {
		return nil
	}
	if short.Text() == "" {
		m.Copies, m.shortSince = nil, time.Time{}
		return nil
	}
	if m.Copies != nil && short.Copies >= *m.Copies {
		m.Copies, m.shortSince = &short.Copies, time.Time{}
		return nil
	}
	if m.shortSince.IsZero() {
		m.shortSince = now
	}
	if now.Sub(m.shortSince) < shortGrace {
		return nil
	}

	m.Copies, m.shortSince = &short.Copies, time.Time{}
	id := fmt.Sprintf("%s/%d", api.EventTooFewCopies, now.UnixMilli())
	return []api.MeshEvent{{ID: id, Kind: api.EventTooFewCopies, Time: now, Text: short.Text()}}
}
