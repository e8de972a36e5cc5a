package nat

import (
	"context"
	"crypto/sha256"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/client"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/proto"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/relay"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/meshnode/meshnode/internal/net/mesh/link"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// maxRelays is how many relays an unreachable node reserves, so it is cut off only if that many
	// fail at once. More would not fit in its 512 bytes of metadata next to its own addresses.
	maxRelays = 3
	// relayAddrs bounds the addresses of one relay.
	relayAddrs = 2
	// maxReservations bounds the members that one relay serves. circuitsEach allows each of them a
	// circuit to every member of a region.
	maxReservations = 128
	circuitsEach    = protocol.MaxRegionMembers
	// relayBuffer is the copy buffer for each direction of a circuit. With libp2p's 2 KiB, system
	// calls take most of the time.
	relayBuffer = 16 << 10
	// reservationTTL is long, because a reservation ends with its connection anyway, and its expiry
	// is compared with this machine's clock, which may be wrong.
	reservationTTL = 24 * time.Hour
	renewInterval  = 10 * time.Minute
	reserveTimeout = 10 * time.Second
	// reserveRetry is the delay before a relay is asked again after a failure.
	reserveRetry = 10 * time.Second
)

// relays manages this node's reservations at relays and its own relay service.
type relays struct {
	host     host.Host
	view     Members
	member   func(peer.ID) bool
	dialable func(ma.Multiaddr) bool // reports whether others can dial an address
	log      *slog.Logger

	// Only maintain uses next, from a single goroutine.
	next map[peer.ID]time.Time // when to retry a relay that refused

	mu      sync.Mutex
	service *relay.Relay
	used    map[peer.ID]*reservation // only maintain modifies it
}

// reservation is an immutable record of a slot at a relay. It is void once conn has closed.
type reservation struct {
	conn    network.Conn
	addrs   []ma.Multiaddr
	renewAt time.Time
}

// serve starts or stops this node's relay service.
//
// Unlike those of public relays, its circuits have no time or data limit. Only members get a
// circuit, a node may need one for all its traffic, and libp2p keeps most protocols off limited
// connections. Only the number of circuits is bounded.
func (r *relays) serve(on bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if on == (r.service != nil) {
		return
	}
	if !on {
		_ = r.service.Close()
		r.service = nil
		r.log.Info("stopped the relay service")
		return
	}
	service, err := relay.New(r.host,
		relay.WithResources(relay.Resources{
			ReservationTTL: reservationTTL, MaxReservations: maxReservations, MaxReservationsPerIP: maxReservations,
			MaxReservationsPerASN: maxReservations, MaxReservationsPerPeer: 1, MaxCircuits: circuitsEach, BufferSize: relayBuffer,
		}),
		relay.WithACL(membersOnly(r.member)))
	if err != nil {
		r.log.Warn("failed to start the relay service", "err", err)
		return
	}
	r.service = service
	r.log.Info("this node is a relay for members that cannot be dialed")
}

// membersOnly is a relay ACL that requires both ends to be members.
type membersOnly func(peer.ID) bool

func (m membersOnly) AllowReserve(p peer.ID, _ ma.Multiaddr) bool { return m(p) }

func (m membersOnly) AllowConnect(from peer.ID, _ ma.Multiaddr, to peer.ID) bool {
	return m(from) && m(to)
}

// maintain keeps as many reservations as are needed.
func (r *relays) maintain(ctx context.Context, needed bool, now time.Time) {
	r.refresh(needed)
	if !needed {
		return
	}
	for _, p := range r.choose(now) {
		if err := r.reserve(ctx, p); err != nil {
			r.next[p] = time.Now().Add(reserveRetry)
			r.log.Debug("relay reservation failed", "relay", p, "err", err)
		}
	}
}

// refresh drops void reservations and updates the addresses of the others, because a relay's own
// addresses may arrive late or change. Unneeded reservations are no longer advertised and expire at
// the relay.
func (r *relays) refresh(needed bool) {
	r.mu.Lock()
	held := maps.Clone(r.used)
	r.mu.Unlock()
	for p, h := range held {
		if !needed || h.conn.IsClosed() || !r.serves(p) {
			delete(held, p)
			continue
		}
		held[p] = &reservation{conn: h.conn, renewAt: h.renewAt, addrs: r.circuitAddrs(p, h.conn)}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.used = held
}

// serves reports whether a connected member advertises the relay protocol.
func (r *relays) serves(p peer.ID) bool {
	known, err := r.host.Peerstore().SupportsProtocols(p, proto.ProtoIDv2Hop)
	return err == nil && len(known) > 0
}

// choose returns the relays to reserve at now: those due for renewal, and new ones up to maxRelays.
// It prefers relays on public or other networks to those on this node's own network, which others
// may not reach either. The order among equals differs from node to node.
func (r *relays) choose(now time.Time) []peer.ID {
	own := ownNetworks()
	classes := make([][]peer.ID, 3)
	for _, p := range r.view.Live() {
		c := link.DirectConn(r.host.Network(), p)
		if p == r.host.ID() || c == nil || !r.serves(p) || now.Before(r.next[p]) {
			continue
		}
		class := 1
		if manet.IsPublicAddr(c.RemoteMultiaddr()) {
			class = 0
		} else if own[networkOf(c.RemoteMultiaddr())] {
			class = 2
		}
		classes[class] = append(classes[class], p)
	}
	best := slices.Concat(classes[0], classes[1])
	if len(best) == 0 {
		best = classes[2]
	}
	slices.SortStableFunc(best, func(a, b peer.ID) int { return slices.Compare(r.rank(a), r.rank(b)) })
	return r.toReserve(best, now)
}

// rank returns the sort key of p in this node's own order of relays.
func (r *relays) rank(p peer.ID) []byte {
	sum := sha256.Sum256([]byte(r.host.ID() + p))
	return sum[:]
}

// toReserve returns those of best that need a new or renewed reservation.
func (r *relays) toReserve(best []peer.ID, now time.Time) []peer.ID {
	r.mu.Lock()
	defer r.mu.Unlock()
	var out []peer.ID
	slots := maxRelays - len(r.used)
	for _, p := range best {
		held := r.used[p]
		switch {
		case held != nil && now.After(held.renewAt):
			out = append(out, p)
		case held == nil && slots > 0:
			out = append(out, p)
			slots--
		}
	}
	return out
}

// reserve obtains a reservation at p.
func (r *relays) reserve(ctx context.Context, p peer.ID) error {
	ctx, cancel := context.WithTimeout(network.WithNoDial(ctx, "reserve"), reserveTimeout)
	defer cancel()
	conn := link.DirectConn(r.host.Network(), p)
	if conn == nil {
		return network.ErrNoConn
	}
	if _, err := client.Reserve(ctx, r.host, peer.AddrInfo{ID: p}); err != nil {
		return err
	}
	held := &reservation{conn: conn, renewAt: time.Now().Add(renewInterval), addrs: r.circuitAddrs(p, conn)}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.used[p] == nil {
		r.log.Info("this node can be reached through a relay", "relay", p)
	}
	r.used[p] = held
	return nil
}

// circuitAddrs returns this node's addresses through relay p. It uses p's public addresses first,
// then the address at which this node dialed p, then p's other addresses.
func (r *relays) circuitAddrs(p peer.ID, conn network.Conn) []ma.Multiaddr {
	var public, other []ma.Multiaddr
	if conn.Stat().Direction == network.DirOutbound {
		other = append(other, conn.RemoteMultiaddr())
	}
	for _, a := range r.view.AddrsOf(p) {
		switch {
		case !r.dialable(a):
		case manet.IsPublicAddr(a):
			public = link.AppendNew(public, a)
		default:
			other = link.AppendNew(other, a)
		}
	}
	var out []ma.Multiaddr
	for _, a := range slices.Concat(public, other) {
		out = link.AppendNew(out, a)
	}
	rest := ma.StringCast("/p2p/" + p.String() + "/p2p-circuit")
	for i, a := range out {
		out[i] = a.Encapsulate(rest)
	}
	return out[:min(len(out), relayAddrs)]
}

// addrs returns this node's addresses through its relays, with each relay's first address before
// any second one.
func (r *relays) addrs() []ma.Multiaddr {
	r.mu.Lock()
	defer r.mu.Unlock()
	var out []ma.Multiaddr
	for i := range relayAddrs {
		for _, p := range slices.Sorted(maps.Keys(r.used)) {
			if addrs := r.used[p].addrs; i < len(addrs) && len(out) < maxRelays {
				out = append(out, addrs[i])
			}
		}
	}
	return out
}

func (r *relays) state() (used []peer.ID, serving bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Sorted(maps.Keys(r.used)), r.service != nil
}

func (r *relays) close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.service != nil {
		_ = r.service.Close()
		r.service = nil
	}
}
