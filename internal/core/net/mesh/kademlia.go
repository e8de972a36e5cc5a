package mesh

import (
	"context"
	"fmt"

	"github.com/ipfs/go-cid"
	dht "github.com/libp2p/go-libp2p-kad-dht"
	"github.com/libp2p/go-libp2p-kad-dht/provider"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multihash"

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

// newDHT starts the mesh's private Kademlia DHT. It finds members that have no known address, and
// holds provider records. Its value store is disabled because nothing uses it.
func newDHT(h host.Host, member func(peer.ID) bool, refresh bool) (*dht.IpfsDHT, error) {
	opts := []dht.Option{
		dht.Mode(dht.ModeServer),
		dht.ProtocolPrefix(protocol.DHTPrefix),
		dht.BucketSize(tableBucket),
		dht.RoutingTableFilter(func(_ any, p peer.ID) bool { return member(p) }),
		dht.QueryFilter(func(_ any, info peer.AddrInfo) bool { return member(info.ID) }),
		dht.DisableValues(),
		dht.RoutingTablePersistence(0), // the DHT would redial saved peers without the mesh's backoff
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

// kademlia is the part of the DHT that a Mesh uses. No field of a Mesh may lead to the DHT's own types,
// because every package that mentions a Mesh would then compile their generic code again.
type kademlia interface {
	FindPeer(context.Context, peer.ID) (peer.AddrInfo, error)
	FindProvidersAsync(ctx context.Context, root cid.Cid, count int) <-chan peer.AddrInfo
	// isEmpty reports whether the routing table has no peers.
	isEmpty() bool
	newAnnouncer() (announcer, error)
}

// announcer publishes provider records, and renews them until they are withdrawn.
type announcer interface {
	StartProviding(force bool, keys ...multihash.Multihash) error
	StopProviding(keys ...multihash.Multihash) error
	Close() error
}

// privateDHT is the only kademlia.
type privateDHT struct{ *dht.IpfsDHT }

func (d privateDHT) isEmpty() bool { return d.RoutingTable().Size() == 0 }

func (d privateDHT) newAnnouncer() (announcer, error) {
	addOwnRecord := func(ctx context.Context, h multihash.Multihash) error {
		return d.ProviderStore().AddProvider(ctx, h, peer.AddrInfo{ID: d.PeerID()})
	}
	return provider.New(
		provider.WithHost(d.Host()),
		provider.WithRouter(d.IpfsDHT),
		provider.WithMessageSender(d.MessageSender()),
		provider.WithSelfAddrs(d.FilteredAddrs),
		provider.WithReplicationFactor(recordCopies),
		provider.WithReprovideInterval(reprovideInterval),
		provider.WithAddLocalRecord(addOwnRecord),
	)
}
