package nat

import (
	"context"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	basichost "github.com/libp2p/go-libp2p/p2p/host/basic"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/net/mesh/link"
	"github.com/meshnode/meshnode/internal/core/net/mesh/relay"
)

// Reachability states.
const (
	ReachUnknown = "unknown" // no member has answered yet, or probing is disabled
	ReachPublic  = "public"  // a member on another network has dialed a public address, or all members can dial it
	ReachPrivate = "private" // neither is the case
)

const (
	// pollInterval is how often the state is reviewed. Probes are rarer: their interval doubles
	// from minProbeInterval to settledProbeInterval, and is then one of the other two. A probe costs a
	// handshake for each address that works, and a change of address or network prompts one anyway.
	pollInterval         = time.Second
	minProbeInterval     = 2 * time.Second
	settledProbeInterval = 16 * time.Second
	privateProbeInterval = 15 * time.Minute
	publicProbeInterval  = time.Hour
	// busyProbeInterval replaces them while a member is too busy to dial back.
	busyProbeInterval = 20 * time.Second
	// newNetworkGap is the minimum time before a newly connected network prompts a probe.
	newNetworkGap = 5 * time.Second
	// maxProbers bounds the members asked in one probe. Each is on a different network, because
	// members on one network give the same answer.
	maxProbers = 5

	// relayHoldTime is how long relays are advertised after a member was unreachable.
	relayHoldTime = time.Hour
)

// Service finds out whether others can dial this node. If they cannot, it maps ports, reserves relays
// and punches holes. A node that listens only on loopback has a nil *nat, which supports the
// methods that report state.
type Service struct {
	cfg      Config
	host     host.Host
	log      *slog.Logger
	upnp     *upnpMapper   // nil if disabled
	pmp      *pmpMapper    // nil if disabled
	dialBack *dialBack     // nil if disabled
	punch    *puncher      // nil unless both traversal and relays are enabled
	server   *relay.Server // nil unless relays are enabled
	relays   *relays
	upgrader *connUpgrader
	retirer  *retirer

	mu         sync.Mutex
	state      string
	open       []ma.Multiaddr
	observed   []ma.Multiaddr
	external   []ma.Multiaddr        // the addresses to offer for hole punching
	blocked    map[netip.Prefix]bool // the networks that failed to dial this node in the last probe; replaced, never modified
	failures   int                   // consecutive probes that failed
	relayUntil time.Time             // how long relays are kept for members that cannot dial this node
}

// Config configures a Service.
type Config struct {
	Host      host.Host
	Listeners *link.Listeners // of Host
	// AddrsOf returns the known addresses of a member, as a new slice.
	AddrsOf func(peer.ID) []ma.Multiaddr
	// IsForeign reports whether a member is in another region.
	IsForeign func(peer.ID) bool
	// IsMember reports whether a peer has a valid certificate.
	IsMember func(peer.ID) bool
	// HasUnreachable reports whether some live member cannot be dialed.
	HasUnreachable func() bool
	// Announced holds the external addresses that the user configured.
	Announced []ma.Multiaddr
	// Spares must be shared with the host's sockets; see NewSockets.
	Spares *SparePorts
	// Traversal enables reachability probes and port mapping, and Relay enables relays. Hole
	// punching needs both.
	Traversal, Relay bool
	// Loopback is for tests. It treats loopback addresses as dialable and leaves routers alone.
	Loopback bool
	Logger   *slog.Logger
}

// New registers the stream handlers for dial-back, relaying and hole punching. The caller must call
// Close.
func New(cfg Config) *Service {
	n := &Service{cfg: cfg, host: cfg.Host, log: cfg.Logger, state: ReachUnknown}
	if cfg.Traversal {
		if !cfg.Loopback {
			n.upnp = &upnpMapper{net: cfg.Listeners, search: func() basichost.NATManager { return basichost.NewNATManager(cfg.Host.Network()) }}
			n.pmp = &pmpMapper{net: cfg.Host.Network(), connect: connectGateway, log: cfg.Logger}
		}
		n.dialBack = newDialBack(cfg.Host, cfg.IsMember, n.dialable)
	}
	n.relays = &relays{
		host: cfg.Host, addrsOf: cfg.AddrsOf, dialable: n.dialable, isOutside: n.isOutside, log: cfg.Logger,
		next: map[peer.ID]time.Time{},
	}
	n.upgrader = &connUpgrader{host: cfg.Host, addrsOf: cfg.AddrsOf, log: cfg.Logger}
	n.retirer = &retirer{net: cfg.Host.Network(), log: cfg.Logger}
	if cfg.Relay {
		n.server = relay.NewServer(relay.ServerConfig{Host: cfg.Host, IsMember: cfg.IsMember})
	}
	if cfg.Traversal && cfg.Relay {
		n.punch = newPuncher(cfg.Host, cfg.Spares, n.externalAddrs)
		n.upgrader.punch = n.punch.punch
	}
	return n
}

// Close removes the stream handlers and ends the circuits of other members. Run must have returned.
func (n *Service) Close() {
	if n.punch != nil {
		n.punch.close()
	}
	if n.dialBack != nil {
		n.dialBack.close()
	}
	if n.server != nil {
		n.server.Close()
	}
}

// Run keeps the state up to date until ctx is done.
func (n *Service) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	start := func(f func(context.Context)) { wg.Go(func() { f(ctx) }) }
	if n.pmp != nil {
		start(n.pmp.run)
		start(n.upnp.run)
	}
	var schedule probeSchedule
	var lastPlace []ma.Multiaddr
	for range lifetime.Ticks(ctx, pollInterval) {
		now := time.Now()
		candidates, external := n.ownAddrs(), n.externalAddrs()
		// Many NATs show each member another port, so only the external host counts as a change.
		place := slices.Concat(candidates, hostsOf(external))
		for _, a := range external {
			candidates = link.AppendNew(candidates, a)
		}
		if !slices.EqualFunc(place, lastPlace, ma.Multiaddr.Equal) {
			lastPlace = place
			schedule = probeSchedule{}
			n.upgrader.reset(now)
			n.forgetOpenExcept(candidates)
		}
		if n.cfg.Traversal && schedule.isDue(now, n.newestNetwork()) {
			limit := busyProbeInterval
			if n.probe(ctx, candidates) {
				limit = n.maxProbeInterval()
			}
			schedule.advance(now, limit)
		}
		if n.cfg.Relay {
			n.relays.maintain(ctx, n.needsRelay(now), now)
			n.retirer.scan(start)
			n.upgrader.maintain(time.Now(), start)
		}
	}
}

func (n *Service) maxProbeInterval() time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	switch {
	case n.state != ReachPublic:
		return privateProbeInterval
	case n.failures > 0:
		return minProbeInterval // the next probe decides
	}
	return publicProbeInterval
}

// isOutside reports whether the member at the other end of c is beyond this node's NAT or region.
func (n *Service) isOutside(c network.Conn) bool {
	remote := c.RemoteMultiaddr()
	if manet.IsPublicAddr(remote) || n.cfg.IsForeign(c.RemotePeer()) {
		return true
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.blocked[networkOf(remote)]
}

// needsRelay reports whether some member may be unable to dial this node. One such member is enough,
// however many others can.
func (n *Service) needsRelay(now time.Time) bool {
	net := n.host.Network()
	unreachable := n.cfg.HasUnreachable() || len(relay.Carriers(net)) > 0
	// Most members of other regions have never tried, so only a public address shows that they can.
	hasRegions := slices.ContainsFunc(net.Peers(), n.cfg.IsForeign)
	n.mu.Lock()
	defer n.mu.Unlock()
	if unreachable {
		n.relayUntil = now.Add(relayHoldTime)
	}
	if hasRegions && !slices.ContainsFunc(n.open, manet.IsPublicAddr) {
		return true
	}
	return len(n.blocked) > 0 || now.Before(n.relayUntil)
}

// ownAddrs returns the dialable addresses of router mappings, of the configuration and of the
// interfaces.
func (n *Service) ownAddrs() []ma.Multiaddr {
	own, _ := n.cfg.Listeners.InterfaceListenAddresses() // the other candidates remain
	out := n.Mappings()
	for _, a := range slices.Concat(n.cfg.Announced, own) {
		if n.dialable(a) {
			out = link.AppendNew(out, a)
		}
	}
	return out
}

// externalAddrs returns the addresses of this node's NAT as others see them. A port may have been
// forwarded there.
func (n *Service) externalAddrs() []ma.Multiaddr {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Clone(n.external)
}

// hostsOf returns the distinct IP addresses of addrs, sorted.
func hostsOf(addrs []ma.Multiaddr) []ma.Multiaddr {
	var out []ma.Multiaddr
	for _, a := range addrs {
		out = append(out, a[:1])
	}
	return ma.Unique(out)
}

// forgetOpenExcept drops the verified addresses that the node no longer has. A probe would do that
// too, but a node that has moved may have no member to ask.
func (n *Service) forgetOpenExcept(current []ma.Multiaddr) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.open = slices.DeleteFunc(n.open, func(a ma.Multiaddr) bool { return !slices.ContainsFunc(current, a.Equal) })
}

// dialable reports whether a is plain TCP. In tests it accepts loopback too.
func (n *Service) dialable(a ma.Multiaddr) bool {
	if n.cfg.Loopback && manet.IsIPLoopback(a) {
		return !link.IsRelayed(a)
	}
	return link.PlainTCP(a)
}

// Mappings returns the addresses that a router maps to this node's ports.
func (n *Service) Mappings() []ma.Multiaddr {
	if n == nil || n.pmp == nil {
		return nil
	}
	var out []ma.Multiaddr
	for _, a := range slices.Concat(n.pmp.addrs(), n.upnp.addrs()) {
		if link.PlainTCP(a) {
			out = link.AppendNew(out, a)
		}
	}
	return out
}

// ExtraAddrs returns the node's addresses besides those of its interfaces: the verified ones and
// those through relays.
func (n *Service) ExtraAddrs() (open, relayed []ma.Multiaddr) {
	if n == nil {
		return nil, nil
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Clone(n.open), n.relays.addrs()
}

// Reachability returns a snapshot of the state.
func (n *Service) Reachability() api.Reachability {
	if n == nil {
		return api.Reachability{State: ReachUnknown}
	}
	r := api.Reachability{Outside: true, NAT: n.cfg.Traversal, Relay: n.cfg.Relay, Mapped: addrStrings(n.Mappings())}
	r.Relays = n.relays.advertised()
	r.Serving = n.server != nil && n.server.InUse()
	for _, p := range n.host.Network().Peers() {
		if link.DirectConn(n.host.Network(), p) == nil {
			r.Relayed = append(r.Relayed, p)
		} else {
			r.Direct++
		}
	}
	slices.Sort(r.Relayed)
	n.mu.Lock()
	defer n.mu.Unlock()
	r.State = n.state
	r.Open = addrStrings(n.open)
	r.Observed = addrStrings(n.observed)
	return r
}

func addrStrings(addrs []ma.Multiaddr) []string {
	out := make([]string, 0, len(addrs))
	for _, a := range addrs {
		out = append(out, a.String())
	}
	return out
}

// networkOf returns the prefix of the network that a belongs to.
func networkOf(a ma.Multiaddr) netip.Prefix {
	const bits4, bits6 = 24, 56 // the usual allocation for one site
	ip, err := manet.ToIP(a)
	addr, ok := netip.AddrFromSlice(ip)
	if err != nil || !ok {
		return netip.Prefix{}
	}
	bits := bits6
	if addr = addr.Unmap(); addr.Is4() {
		bits = bits4
	}
	return netip.PrefixFrom(addr, bits).Masked()
}

// ownNetworks returns the networks of this machine's interfaces.
func ownNetworks() map[netip.Prefix]bool {
	own := map[netip.Prefix]bool{}
	addrs, _ := manet.InterfaceMultiaddrs() // without them, every network counts as another's
	for _, a := range addrs {
		own[networkOf(a)] = true
	}
	return own
}
