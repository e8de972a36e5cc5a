package mesh

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	libp2pproto "github.com/libp2p/go-libp2p/core/protocol"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/net/mesh/auth"
	"github.com/meshnode/meshnode/internal/core/net/mesh/dial"
	"github.com/meshnode/meshnode/internal/core/net/mesh/link"
	"github.com/meshnode/meshnode/internal/core/net/mesh/region"
	"github.com/meshnode/meshnode/protocol"
)

// Health holds facts about this node's connection to the mesh, for diagnosis. Interpreting them is
// up to the caller.
type Health struct {
	Wanted   []string      // the configured listen addresses
	Listen   []string      // the actual listen addresses, as HOST:PORT
	Accepted int64         // inbound connections since the start
	Until    time.Time     // when this node's certificate expires, or protocol.Never
	Roles    []string      // sorted
	Newcomer bool          // no member has admitted this node yet
	Region   string        // this node's region
	Others   []region.Info // the other regions of the mesh
	// Score is the failure detector's awareness score. Zero is healthy, and each probe for which
	// this node was too slow adds one.
	Score int
	// Unreached has a member of each other region to which this node has no connection, by region.
	Unreached map[string]Contact
	Contacts  []Contact              // all other known members of the region, sorted by ID
	Links     []PeerLink             // the connected members of all regions, sorted by ID
	Strays    []RejectedPeer         // recently refused peers, oldest first
	Twin      *api.Twin              // another node that runs with this node's identity, or nil
	Twins     map[peer.ID][]api.Twin // members known to run more than once
}

// Contact describes this node's connection to another member.
type Contact struct {
	ID        peer.ID
	Name      string    // empty if the member was never seen
	State     string    // a State constant, or empty if the member is not in the view
	Since     time.Time // when the member came up or went down
	Version   string
	Connected bool
	Link      api.Link
	// Foreign is set if the member is connected but runs another major version of the protocols.
	Foreign bool
	// Visits is set if the member is portable and this node is not, so that its absence is no fault.
	Visits  bool
	Expired bool          // its certificate has expired
	Failure *dial.Failure // nil if the last dial succeeded or none was needed
}

// RejectedPeer is a peer that this node refused to admit.
type RejectedPeer struct {
	ID  peer.ID
	At  time.Time
	Err error // wraps ErrSpent, ErrFull, ErrOlder, ErrUnvouched, protocol.ErrExpired, protocol.ErrWrongMesh or protocol.ErrNotMember
}

// maxRejected bounds the refused peers that are remembered.
const maxRejected = 8

// Health returns the current facts. It may be called at any time.
func (m *Mesh) Health() Health {
	h := Health{
		Wanted: slices.Clone(m.cfg.Listen), Listen: m.listening(), Accepted: max(m.accepted.Load(), m.inbound()),
		Until: m.id.Chain.Until(), Roles: m.Roles(m.id.ID), Contacts: m.contacts(time.Now()),
		Region: m.id.Region, Others: m.regions.Infos(time.Now()), Twin: m.Twin(), Twins: m.duplicates.Others(),
		Newcomer: m.isJoining(), Score: m.detector.HealthScore(), Links: m.links(),
	}
	h.Unreached = m.unreachedRegions()
	m.mu.Lock()
	h.Strays = slices.Clone(m.rejected)
	m.mu.Unlock()
	older := m.LegacyMembers()
	h.Strays = slices.DeleteFunc(h.Strays, func(s RejectedPeer) bool {
		_, isStillOlder := older[s.ID]
		return errors.Is(s.Err, auth.ErrOlder) && !isStillOlder
	})
	return h
}

// unreachedRegions leaves out the regions whose known members have all been removed.
func (m *Mesh) unreachedRegions() map[string]Contact {
	out := map[string]Contact{}
	for name, contacts := range m.bridge.Unreached() {
		for _, p := range slices.DeleteFunc(contacts, m.isRemoved) {
			if out[name].Failure == nil {
				out[name] = Contact{ID: p, Failure: m.dialer.LastFailure(p)}
			}
		}
	}
	return out
}

// listening returns the listen addresses as HOST:PORT.
func (m *Mesh) listening() []string {
	var out []string
	for _, a := range m.listeners.ListenAddresses() {
		out = append(out, link.HostPort(a))
	}
	slices.Sort(out)
	return out
}

// inbound counts the open inbound connections.
func (m *Mesh) inbound() int64 {
	n := int64(0)
	for _, c := range m.host.Network().Conns() {
		if c.Stat().Direction == network.DirInbound {
			n++
		}
	}
	return n
}

// contacts combines what the roster, the view, the address book, the host and the dial log know
// about the other members.
func (m *Mesh) contacts(now time.Time) []Contact {
	all := map[peer.ID]*Contact{}
	portables := m.Marks().Portables()
	at := func(p peer.ID) *Contact {
		if all[p] == nil {
			all[p] = &Contact{ID: p, Visits: portables[p] && !portables[m.ID()]}
		}
		return all[p]
	}
	for p, until := range m.roster.Expiries() {
		at(p).Expired = !now.Before(until)
	}
	for _, member := range m.view.Members() {
		c := at(member.ID)
		c.Name, c.State, c.Version = member.Name, member.State, member.Version
	}
	for _, t := range m.lastSeen.All() {
		if c := all[t.Peer]; c != nil && c.Name == "" {
			c.Name = t.Name
		}
	}
	if m.id.Newcomer { // it knows no members yet, only the peers in its token
		for _, p := range m.book.Peers() {
			at(p)
		}
	}
	delete(all, m.id.ID)
	var out []Contact
	for p, c := range all {
		if m.regions.IsForeign(p) {
			continue // their own region judges their health
		}
		if m.departures.has(p) {
			continue
		}
		c.Failure = m.dialer.LastFailure(p)
		_, c.Since = m.view.State(p)
		c.Connected = m.Connected(p)
		c.Link = m.Link(p)
		c.Foreign = c.Connected && m.incompatible(p)
		out = append(out, *c)
	}
	slices.SortFunc(out, func(a, b Contact) int { return cmp.Compare(a.ID, b.ID) })
	return out
}

// incompatible reports whether p has identified itself with meshnode protocols of another major
// version.
func (m *Mesh) incompatible(p peer.ID) bool {
	theirs, err := m.host.Peerstore().GetProtocols(p)
	if err != nil {
		return false
	}
	spoken := slices.ContainsFunc(theirs, func(id libp2pproto.ID) bool { return strings.HasPrefix(string(id), protocol.DHTPrefix+"/") })
	return spoken && !slices.Contains(theirs, protocol.GossipProtocol)
}

// noteRejected remembers a refused peer.
func (m *Mesh) noteRejected(p peer.ID, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.rejected = slices.DeleteFunc(m.rejected, func(s RejectedPeer) bool { return s.ID == p })
	if len(m.rejected) >= maxRejected {
		m.rejected = m.rejected[1:]
	}
	m.rejected = append(m.rejected, RejectedPeer{p, time.Now(), err})
}

// MaxConns returns the most connections that a node in a full region can have.
func MaxConns() uint64 { return protocol.MaxRegionMembers + 4*spareConns }
