package mesh

import (
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
)

// DepartAfter is the silence after which an ephemeral member is no longer dialed, listed or waited for. Each node
// decides that by itself, and reverses it as soon as the member is back.
const DepartAfter = time.Hour

// departures decides which ephemeral members have departed.
type departures struct {
	mesh    *Mesh
	arrived atomic.Int64 // the Unix time at which this node last started, woke or changed its network
}

// of returns when an ephemeral member was last seen, if it has been silent for DepartAfter.
func (d *departures) of(p peer.ID) (seen time.Time, hasDeparted bool) {
	m := d.mesh
	seen, isEphemeral := m.roster.EphemeralSince(p)
	if !isEphemeral || p == m.id.ID || m.Connected(p) {
		return time.Time{}, false
	}
	if state, _ := m.view.State(p); state != "" {
		return time.Time{}, false
	}
	if last := m.lastSeen.Of(p); last.After(seen) {
		seen = last
	}
	return seen, time.Since(seen) >= DepartAfter
}

func (d *departures) has(p peer.ID) bool {
	_, hasDeparted := d.of(p)
	return hasDeparted
}

// skipsDial reports whether the dialer should leave p alone. A node that was itself asleep or elsewhere has heard no
// member. While it is alone, it therefore looks for departed members too, for DepartAfter.
func (d *departures) skipsDial(p peer.ID) bool {
	m := d.mesh
	if m.isRemote(p) || m.isRemoved(p) {
		return true
	}
	if !d.has(p) {
		return false
	}
	mayHaveMissedIt := m.view.NumUp() <= 1 && time.Since(time.Unix(d.arrived.Load(), 0)) < DepartAfter
	return !mayHaveMissedIt
}

// AdmittedSince is like Admitted, but includes the ephemeral members that have departed since the given time.
func (m *Mesh) AdmittedSince(since time.Time) []api.Admission {
	d, listed := m.People(), []api.Admission{}
	for _, a := range m.roster.List() {
		if seen, hasDeparted := m.departures.of(a.ID); hasDeparted && a.Removed == nil && seen.Before(since) {
			continue
		}
		a.Ownership = d.Ownership(a.ID)
		listed = append(listed, a)
	}
	return listed
}
