package nat

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	basichost "github.com/libp2p/go-libp2p/p2p/host/basic"
	"github.com/libp2p/go-libp2p/p2p/protocol/holepunch"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/net/mesh/link"
)

// Reachability states.
const (
	ReachUnknown = "unknown" // no member has answered yet, or probing is disabled
	ReachPublic  = "public"  // members on other networks can dial this node, or all members can
	ReachPrivate = "private" // they cannot, so the node needs relays
)

const (
	// pollInterval is how often the state is reviewed. Probes are rarer: their interval doubles
	// from minProbeInterval up to privateProbeInterval or publicProbeInterval.
	pollInterval         = time.Second
	minProbeInterval     = 2 * time.Second
	privateProbeInterval = time.Minute
	publicProbeInterval  = 5 * time.Minute
	// maxProbers bounds the members asked in one probe. Each is on a different network, because
	// members on one network give the same answer.
	maxProbers = 5

	// relayHoldTime is how long reservations are kept after a member was unreachable. Connections
	// through a relay depend on the reservation.
	relayHoldTime = time.Hour
)

// Service finds out whether others can dial this node. If they cannot, it maps ports, reserves relays
// and punches holes. A node that listens only on loopback has a nil *nat, which supports the
// methods that report state.
type Service struct {
	cfg      Config
	host     host.Host
	log      *slog.Logger
	upnp     *upnpMapper        // nil if disabled
	pmp      *pmpMapper         // nil if disabled
	dialBack *dialBack          // nil if disabled
	punch    *holepunch.Service // nil unless both traversal and relays are enabled
	relays   *relays
	upgrader *connUpgrader
	retirer  *retirer

	mu         sync.Mutex
	state      string
	open       []ma.Multiaddr
	observed   []ma.Multiaddr
	external   []ma.Multiaddr // the addresses to offer for hole punching
	failures   int            // consecutive probes that failed
	relayUntil time.Time      // how long relays are kept for members that cannot dial this node
}

// Members is the part of the membership view that NAT traversal uses.
type Members interface {
	// Live returns the live members of the region, including this node.
	Live() []peer.ID
	// AddrsOf returns the addresses that a member advertises.
	AddrsOf(p peer.ID) []ma.Multiaddr
}

// Config configures a Service.
type Config struct {
	Host      host.Host
	Listeners *link.Listeners // of Host
	Members   Members
	// IsMember reports whether a peer has a valid certificate.
	IsMember func(peer.ID) bool
	// HasUnreachable reports whether some live member cannot be dialed.
	HasUnreachable func() bool
	// Announced holds the external addresses that the user configured.
	Announced []ma.Multiaddr
	// Spares must be shared with the host's transport; see NewTransport.
	Spares *SparePorts
	// Traversal enables reachability probes and port mapping, and Relay enables relays. Hole
	// punching needs both.
	Traversal, Relay bool
	// Loopback is for tests. It treats loopback addresses as dialable and leaves routers alone.
	Loopback bool
	Logger   *slog.Logger
}

// New registers the stream handlers for dial-back and hole punching. The caller must call Close.
func New(cfg Config) (*Service, error) {
	n := &Service{cfg: cfg, host: cfg.Host, log: cfg.Logger, state: ReachUnknown}
	if cfg.Traversal {
		if !cfg.Loopback {
			n.upnp = &upnpMapper{net: cfg.Listeners, search: func() basichost.NATManager { return basichost.NewNATManager(cfg.Host.Network()) }}
			n.pmp = &pmpMapper{net: cfg.Host.Network(), connect: connectGateway, log: cfg.Logger}
		}
		n.dialBack = newDialBack(cfg.Host, cfg.IsMember, n.dialable)
	}
	n.relays = &relays{
		host: cfg.Host, view: cfg.Members, member: cfg.IsMember, dialable: n.dialable, log: cfg.Logger,
		used: map[peer.ID]*reservation{}, next: map[peer.ID]time.Time{},
	}
	n.upgrader = newConnUpgrader(cfg.Host, cfg.Members, cfg.Logger)
	n.retirer = &retirer{net: cfg.Host.Network(), log: cfg.Logger}
	if cfg.Traversal && cfg.Relay {
		var err error
		if n.punch, err = newPuncher(cfg.Host, n, cfg.Spares); err != nil {
			n.Close()
			return nil, err
		}
		n.upgrader.punch = func(p peer.ID) error { return punchHole(n.host, n.punch, p) }
	}
	return n, nil
}

// Close removes the stream handlers and stops the relay service. Run must have returned.
func (n *Service) Close() {
	if n.punch != nil {
		_ = n.punch.Close()
	}
	if n.dialBack != nil {
		n.dialBack.close()
	}
	n.relays.close()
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
	var ask, next = minProbeInterval, time.Now()
	var lastAddrs []ma.Multiaddr
	for range lifetime.Ticks(ctx, pollInterval) {
		now := time.Now()
		if own := n.candidates(); !slices.EqualFunc(own, lastAddrs, ma.Multiaddr.Equal) {
			lastAddrs, ask, next = own, minProbeInterval, now
			n.forgetOpenExcept(own)
		}
		if n.cfg.Traversal && !now.Before(next) && n.probe(ctx, lastAddrs) {
			ask = min(2*ask, n.maxProbeInterval())
			next = time.Now().Add(ask/2 + rand.N(ask/2))
		}
		if n.cfg.Relay {
			n.relays.serve(n.shouldServeRelay())
			n.relays.maintain(ctx, n.needsRelay(now), now)
			n.retirer.scan(start)
			n.upgrader.maintain(time.Now(), start)
		}
	}
}

func (n *Service) maxProbeInterval() time.Duration {
	if n.is(ReachPublic) {
		return publicProbeInterval
	}
	return privateProbeInterval
}

func (n *Service) is(state string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.state == state
}

// shouldServeRelay reports whether others can reach this node, as far as it knows.
func (n *Service) shouldServeRelay() bool {
	return n.is(ReachPublic) || (!n.cfg.Traversal && !n.cfg.HasUnreachable())
}

// needsRelay reports whether this node must be reachable through relays. That includes the case
// where only some members cannot dial it, as between two networks that a third one joins.
func (n *Service) needsRelay(now time.Time) bool {
	needy := n.cfg.HasUnreachable()
	n.mu.Lock()
	defer n.mu.Unlock()
	if needy {
		n.relayUntil = now.Add(relayHoldTime)
	}
	return n.state == ReachPrivate || now.Before(n.relayUntil)
}

// candidates returns the addresses at which others might reach this node: router mappings, its own
// addresses, and its observed address, in case a port is forwarded manually.
func (n *Service) candidates() []ma.Multiaddr {
	own, _ := n.cfg.Listeners.InterfaceListenAddresses() // the other candidates remain
	out := n.Mappings()
	for _, a := range slices.Concat(n.cfg.Announced, own) {
		if n.dialable(a) {
			out = link.AppendNew(out, a)
		}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, a := range n.external {
		out = link.AppendNew(out, a)
	}
	return out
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
	return link.PlainTCP(a) || (n.cfg.Loopback && manet.IsIPLoopback(a) && !link.IsRelayed(a))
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
	r.Relays, r.Serving = n.relays.state()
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
	r.State, r.Open, r.Observed = n.state, addrStrings(n.open), addrStrings(n.observed)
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
