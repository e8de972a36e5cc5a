package mesh

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	dht "github.com/libp2p/go-libp2p-kad-dht"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/discovery/mdns"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/meshnode/meshnode/internal/net/mesh/dial"
	"github.com/meshnode/meshnode/protocol"
)

// tableBucket is the size of a routing table bucket and of a DHT response. A region is small and
// fully connected. With libp2p's default of 20, the table would hold every member, and every
// joining node would query all of them.
//
// It must exceed 10. The DHT refills a table of up to 10 peers after every change. If that table had
// a full bucket, two peers could evict each other from it without end.
const tableBucket = 11

// recordCopies is the number of nodes that store each provider record.
const recordCopies = 8

// newDHT starts the mesh's private Kademlia DHT. It finds members whose known addresses fail, and
// holds provider records. Its value store is disabled because nothing uses it.
func newDHT(h host.Host, member func(peer.ID) bool, refresh bool) (*dht.IpfsDHT, error) {
	opts := []dht.Option{
		dht.Mode(dht.ModeServer),
		dht.ProtocolPrefix(protocol.DHTPrefix),
		dht.BucketSize(tableBucket),
		dht.RoutingTableFilter(func(_ any, p peer.ID) bool { return member(p) }),
		dht.QueryFilter(func(_ any, info peer.AddrInfo) bool { return member(info.ID) }),
		dht.DisableValues(),
	}
	if !refresh {
		opts = append(opts, dht.DisableAutoRefresh())
	}
	d, err := dht.New(h, opts...)
	if err != nil {
		return nil, fmt.Errorf("starting the DHT: %w", err)
	}
	return d, nil
}

// lookup asks the DHT for the addresses of p. It must be called only while Run is active.
func (m *Mesh) lookup(ctx context.Context, p peer.ID) ([]peer.AddrInfo, error) {
	d := m.records.Load().dht
	if d.RoutingTable().Size() == 0 {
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

// HandlePeerFound adds a discovered address as a hint. The peer there must still pass admission.
// Strangers must not push members out of the address book.
func (f mdnsNotifee) HandlePeerFound(info peer.AddrInfo) {
	if info.ID == f.m.id.ID || (!f.m.roster.IsMember(info.ID) && len(f.m.book.Peers()) > dial.MaxBook/2) {
		return
	}
	f.m.book.AddHint(info.ID, info.Addrs, time.Now())
	f.m.dialer.Check(info.ID)
}

// ErrSelf is returned by Connect for this node's own address.
var ErrSelf = errors.New("that is this node's own address; give the address of another member")

// Connect dials a member at an address that ends in /p2p/ID. It reconnects a mesh whose members have
// all changed addresses. Shortly after it succeeds, the node learns of all members that the peer
// knows. It fails with ErrSelf or an *UnreachedError.
func (m *Mesh) Connect(ctx context.Context, addr string) error {
	info, err := ParseBootstrap(addr)
	if err != nil {
		return err
	}
	if info.ID == m.id.ID {
		return ErrSelf
	}
	return m.dialer.Connect(ctx, info)
}
