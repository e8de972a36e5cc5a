package mesh

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/net/mesh/dial"
	"github.com/meshnode/meshnode/internal/core/net/mesh/region"
	"github.com/meshnode/meshnode/internal/core/net/mesh/view"
)

// isLocal reports whether p is a member that is not known to be in another region.
func (m *Mesh) isLocal(p peer.ID) bool { return m.roster.IsMember(p) && !m.regions.IsForeign(p) }

// isRemote reports whether p is known or reported to be in another region, and so must not be
// dialed as a neighbor. A peer that may have moved here is dialed, and its hello settles the
// question.
func (m *Mesh) isRemote(p peer.ID) bool {
	if m.regions.MayHaveMoved(p) && !m.Connected(p) {
		return false
	}
	r := cmp.Or(m.regions.RegionOf(p), m.book.Region(p))
	return r != "" && r != m.id.Region
}

// Region returns the name of this node's region.
func (m *Mesh) Region() string { return m.id.Region }

// RegionOf returns the region of p, or "" if it is unknown.
func (m *Mesh) RegionOf(p peer.ID) string {
	if p == m.id.ID {
		return m.id.Region
	}
	return m.regions.RegionOf(p)
}

// Regions returns the known regions: this node's own, and then the others by name.
func (m *Mesh) Regions() []region.Info { return m.bridge.Regions() }

// WatchRegion returns the last known live members of another region. known is false until the region
// has answered. The call keeps the region watched for a minute, during which Changed signals
// changes to its members.
func (m *Mesh) WatchRegion(region string) (members []view.Member, known bool) {
	return m.bridge.Watch(region)
}

// FetchRegion asks another region for its members, including dead ones. It fails with ErrNoRegion
// or with the error of the last contact tried.
func (m *Mesh) FetchRegion(ctx context.Context, region string) ([]view.Member, error) {
	members, err := m.bridge.Fetch(ctx, region)
	for _, member := range members {
		if _, isEphemeral := m.roster.EphemeralSince(member.ID); isEphemeral {
			m.lastSeen.Observe([]view.Member{member}, time.Now()) // nothing else shows that it has not departed
		}
	}
	return members, err
}

// Connected reports whether there is a connection to p.
func (m *Mesh) Connected(p peer.ID) bool {
	return m.host.Network().Connectedness(p) == network.Connected
}

// Link describes the connection to p, or why it is missing.
func (m *Mesh) Link(p peer.ID) api.Link { return m.dialer.Link(p) }

// PeerLink is the link to a connected member.
type PeerLink struct {
	Peer peer.ID
	api.Link
}

func (m *Mesh) links() []PeerLink {
	var out []PeerLink
	for _, p := range slices.Sorted(slices.Values(m.host.Network().Peers())) {
		out = append(out, PeerLink{Peer: p, Link: m.Link(p)})
	}
	return out
}

// learnContact handles a member of this region that another region knows as a contact.
func (m *Mesh) learnContact(p peer.ID, addrs []ma.Multiaddr) {
	if p == m.id.ID || len(addrs) == 0 {
		return
	}
	if state, _ := m.view.State(p); state == view.StateAlive || state == view.StateSuspect {
		return
	}
	if len(m.book.Peers()) > dial.MaxBook/2 && !m.roster.IsMember(p) {
		return // strangers must not push members out of the address book
	}
	if m.isRemote(p) && !m.Connected(p) {
		m.regions.MarkMoved(p)
	}
	m.book.AddHint(p, addrs, time.Now())
	m.dialer.Check(p)
}

// RegionContacts returns a few contact peers for each other known region, connected ones first.
func (m *Mesh) RegionContacts() map[string][]peer.ID { return m.bridge.Contacts() }

// FetchChains asks the member by for the certificates of ids, and stores the valid ones.
func (m *Mesh) FetchChains(ctx context.Context, by peer.ID, ids []peer.ID) error {
	return m.bridge.FetchChains(ctx, by, ids)
}
