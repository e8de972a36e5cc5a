package mesh

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/discovery/mdns"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/meshnode/meshnode/internal/core/net/mesh/dial"
	"github.com/meshnode/meshnode/internal/core/net/mesh/link"
)

// lookup asks the DHT for the addresses of p. It must be called only while Run is active.
func (m *Mesh) lookup(ctx context.Context, p peer.ID) ([]peer.AddrInfo, error) {
	d := m.records.Load().dht
	if d.isEmpty() {
		return nil, dial.ErrNoAddress // every lookup fails with an empty table
	}
	ctx, cancel := context.WithTimeout(ctx, dial.LookupTimeout)
	defer cancel()
	info, err := d.FindPeer(ctx, p)
	if err != nil {
		return nil, fmt.Errorf("looking for %s: %w", p, err)
	}
	return []peer.AddrInfo{info}, nil
}

// knownAddrs returns the addresses that p advertises, and those in the address book.
func (m *Mesh) knownAddrs(p peer.ID) []ma.Multiaddr {
	return slices.Concat(m.view.AddrsOf(p), m.book.Addrs(p))
}

// newMDNS starts discovery of members on the local network. It returns nil if every listen address
// is loopback, where multicast would be only noise.
func newMDNS(m *Mesh) (mdns.Service, error) {
	outside := false
	for _, a := range m.host.Network().ListenAddresses() {
		outside = outside || !manet.IsIPLoopback(a)
	}
	if !outside {
		m.log.Warn("mdns is off: every listen address is loopback")
		return nil, nil
	}
	s := mdns.NewMdnsService(m.host, mdnsName(m.id.Mesh), mdnsNotifee{m})
	if err := s.Start(); err != nil {
		return nil, fmt.Errorf("starting mdns: %w; start without --mdns, and other nodes will find this one through its tokens", err)
	}
	return s, nil
}

// mdnsName returns a service name that distinguishes meshes without revealing their full ID.
func mdnsName(mesh peer.ID) string {
	id := strings.ToLower(mesh.String())
	return "_meshnode-" + id[len(id)-8:] + "._udp"
}

type mdnsNotifee struct{ m *Mesh }

// HandlePeerFound adds a discovered address as a hint. Anyone can advertise, so a stranger must pass admission
// before it enters the address book.
func (f mdnsNotifee) HandlePeerFound(info peer.AddrInfo) {
	m := f.m
	if info.ID == m.id.ID {
		return
	}
	if !m.roster.IsMember(info.ID) && !m.book.Has(info.ID) {
		ctx, cancel := context.WithTimeout(context.Background(), link.DialTimeout)
		defer cancel()
		if err := m.host.Connect(ctx, info); err != nil {
			m.log.Debug("failed to connect to a peer on the local network", "peer", info.ID, "err", err)
			return
		}
	}
	m.book.AddHint(info.ID, info.Addrs, time.Now())
	m.dialer.Check(info.ID)
}

// ErrSelf is returned by Connect for this node's own address.
var ErrSelf = errors.New("that is this node's own address; give the address of another member")

// Connect dials a node at an address that ends in /p2p/ID, and remembers the address. It reconnects a
// mesh whose members have all changed addresses, and admits a joining node that cannot dial any member.
// Shortly after it succeeds, the node learns of all members that the peer knows. It fails with ErrSelf
// or an *UnreachedError.
func (m *Mesh) Connect(ctx context.Context, addr string) error {
	info, err := ParseBootstrap(addr)
	if err != nil {
		return err
	}
	if info.ID == m.id.ID {
		return ErrSelf
	}
	m.vouching.named.Store(info.ID, nil)
	if err := m.dialer.Connect(ctx, info); err != nil {
		return err
	}
	m.book.SetRegion(info.ID, m.regions.RegionOf(info.ID)) // the book may have had no entry at the handshake
	if m.regions.IsForeign(info.ID) {
		// Normally its inviter tells this region that the token is spent, but that may never meet it.
		for _, e := range m.roster.Entries([]peer.ID{info.ID}) {
			m.detector.Admitted(e.Peer, e.Chain, false)
		}
	}
	return nil
}
