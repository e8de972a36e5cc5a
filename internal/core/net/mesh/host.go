package mesh

import (
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/control"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/peerstore"
	rcmgr "github.com/libp2p/go-libp2p/p2p/host/resource-manager"
	"github.com/libp2p/go-libp2p/p2p/net/connmgr"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	"github.com/libp2p/go-libp2p/x/rate"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/meshnode/meshnode/internal/core/net/mesh/auth"
	"github.com/meshnode/meshnode/internal/core/net/mesh/dial"
	"github.com/meshnode/meshnode/internal/core/net/mesh/link"
	"github.com/meshnode/meshnode/internal/core/net/mesh/nat"
	"github.com/meshnode/meshnode/internal/core/net/mesh/relay"
	"github.com/meshnode/meshnode/internal/core/net/tcphost"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// A peer has a few streams open for the mesh itself, plus RPCs and block transfers.
	maxStreams     = 16 << 10
	maxPeerStreams = 1 << 10
	// maxPeerConns leaves room for simultaneous dials, and for reconnecting
	// while the old connection has not yet been found dead.
	maxPeerConns = 8
	// maxHandshakes bounds connections that are not yet admitted.
	maxHandshakes = 128
	// The muxer reserves streamWindow for each stream and closes the whole connection if it cannot.
	// So the memory limits cover the maximum number of streams, whose own limits refuse only a
	// single stream. Windows may grow into half of the memory. Reserved memory is used only when a
	// peer sends and nothing reads.
	streamWindow  = 256 << 10
	maxMemory     = 2 * maxStreams * streamWindow
	maxPeerMemory = 2 * maxPeerStreams * streamWindow
	// Many members may share one address, behind a NAT or on one machine. These limit the new
	// connections from one address other than loopback.
	addrConnRate  = 50
	addrConnBurst = 2 * protocol.MaxRegionMembers
)

// newHost returns a host that does not listen yet. It uses TCP and TLS with admission, and none of
// libp2p's discovery of relays, gateways or public addresses. extra returns addresses to advertise
// in addition to those of the interfaces.
func newHost(cfg Config, id *auth.Identity, t *traffic, exits *exitLog, g *auth.Gate, spare *nat.SparePorts, extra func() []ma.Multiaddr) (host.Host, error) {
	resources, err := newResources(cfg.RegionLimit)
	if err != nil {
		return nil, fmt.Errorf("making the host: %w", err)
	}
	if cfg.counting != nil {
		resources = cfg.counting(resources)
	}
	needed := cfg.RegionLimit + protocol.MaxBorrowed
	conns, err := connmgr.NewConnManager(needed+spareConns, needed+2*spareConns, connmgr.WithGracePeriod(time.Minute))
	if err != nil {
		return nil, errors.Join(fmt.Errorf("making the host: %w", err), resources.Close())
	}
	gater := &dialGater{gate: g}
	var circuits tcphost.Circuits
	if cfg.relayOn() {
		circuits = relay.NewTransport
	}
	h, err := tcphost.New(tcphost.Config{
		Key: id.Key, Resources: resources, Conns: conns, Transport: chooseTransport(cfg, spare), Security: auth.NewAdmission(g),
		Muxer: &muxer{sharedProcess: cfg.Calm > 0}, Gater: gater, Circuits: circuits, UserAgent: "meshnode/" + cfg.Version,
		Addrs: func(own []ma.Multiaddr) []ma.Multiaddr { return append(slices.Clip(own), extra()...) },
		Swarm: []swarm.Option{
			swarm.WithMetrics(t), swarm.WithDialTimeout(link.DialTimeout), swarm.WithDialTimeoutLocal(link.DialTimeout),
			swarm.WithDialRanker(dial.Rank), swarm.WithMetricsTracer(exits),
			// After many failed IPv6 dials, libp2p lets only one in a hundred through, so a member
			// that was offline would be found only after minutes. The dialer's own backoff is
			// enough.
			swarm.WithIPv6BlackHoleSuccessCounter(nil), swarm.WithUDPBlackHoleSuccessCounter(nil),
		},
	})
	if err != nil {
		return nil, errors.Join(fmt.Errorf("making the host: %w", err), conns.Close(), resources.Close())
	}
	if cfg.relayOn() {
		gater.addrs = h.Peerstore()
	}
	return h, nil
}

// dialGater sees every dial, from any part of the node or of libp2p, before its addresses are looked up.
// It blocks dials to removed members, and lets the others fall back to a relay. Inbound connections are
// checked by the admission handshake.
type dialGater struct {
	gate  *auth.Gate
	addrs peerstore.AddrBook // nil if no relay is used
}

func (d dialGater) InterceptPeerDial(p peer.ID) bool {
	if d.gate.IsRemoved != nil && d.gate.IsRemoved(p) {
		return false
	}
	if d.addrs != nil {
		d.addrs.AddAddr(p, link.AnyRelay, peerstore.TempAddrTTL)
	}
	return true
}

func (dialGater) InterceptAddrDial(peer.ID, ma.Multiaddr) bool                    { return true }
func (dialGater) InterceptAccept(network.ConnMultiaddrs) bool                     { return true }
func (dialGater) InterceptUpgraded(network.Conn) (bool, control.DisconnectReason) { return true, 0 }
func (dialGater) InterceptSecured(network.Direction, peer.ID, network.ConnMultiaddrs) bool {
	return true
}

// chooseTransport returns TCP, or a testnet's replacement for it.
func chooseTransport(cfg Config, spare *nat.SparePorts) tcphost.Transport {
	if cfg.Transport != nil {
		return tcphost.Transport(cfg.Transport)
	}
	tcp := tcphost.TCPConfig{Fallback: tcphost.ProxyFrom(os.Getenv)}
	if cfg.natOn() {
		tcp.Sockets = nat.NewSockets(spare)
	}
	return tcphost.TCP(tcp)
}

// newResources limits the resources of connections. libp2p's default limits per address (8
// connections, one new one every 5 s) would refuse most members behind one NAT.
func newResources(region int) (network.ResourceManager, error) {
	conns := rcmgr.LimitVal(region + 4*spareConns)
	total := 2*conns + protocol.MaxBorrowed
	limits := rcmgr.PartialLimitConfig{
		System: rcmgr.ResourceLimits{
			Conns: total, ConnsInbound: total, ConnsOutbound: total, FD: total,
			Streams: maxStreams, StreamsInbound: maxStreams, StreamsOutbound: maxStreams, Memory: maxMemory,
		},
		Transient: rcmgr.ResourceLimits{
			Conns: maxHandshakes, ConnsInbound: maxHandshakes, ConnsOutbound: maxHandshakes, FD: maxHandshakes,
			Streams: maxPeerStreams, StreamsInbound: maxPeerStreams, StreamsOutbound: maxPeerStreams,
		},
		PeerDefault: rcmgr.ResourceLimits{
			Conns: maxPeerConns, ConnsInbound: maxPeerConns, ConnsOutbound: maxPeerConns, FD: maxPeerConns,
			Streams: maxPeerStreams, StreamsInbound: maxPeerStreams, StreamsOutbound: maxPeerStreams, Memory: maxPeerMemory,
		},
	}
	perAddress := func(prefix int) []rcmgr.ConnLimitPerSubnet {
		return []rcmgr.ConnLimitPerSubnet{{PrefixLength: prefix, ConnCount: int(conns)}}
	}
	rates := &rate.Limiter{
		NetworkPrefixLimits: loopbackRates(),
		SubnetRateLimiter: rate.SubnetLimiter{
			IPv4SubnetLimits: []rate.SubnetLimit{{PrefixLength: 32, RPS: addrConnRate, Burst: addrConnBurst}},
			IPv6SubnetLimits: []rate.SubnetLimit{{PrefixLength: 56, RPS: addrConnRate, Burst: addrConnBurst}},
			GracePeriod:      time.Minute,
		},
	}
	return rcmgr.NewResourceManager(rcmgr.NewFixedLimiter(limits.Build(rcmgr.InfiniteLimits)),
		rcmgr.WithLimitPerSubnet(perAddress(32), perAddress(56)),
		rcmgr.WithConnRateLimiters(rates),
		rcmgr.WithMetricsDisabled())
}

// loopbackRates exempts loopback from rate limits, because one process may hold a whole mesh.
func loopbackRates() []rate.PrefixLimit {
	var out []rate.PrefixLimit
	for _, l := range slices.Concat(rcmgr.DefaultNetworkPrefixLimitV4, rcmgr.DefaultNetworkPrefixLimitV6) {
		if l.ConnCount == math.MaxInt {
			out = append(out, rate.PrefixLimit{Prefix: l.Network})
		}
	}
	return out
}
