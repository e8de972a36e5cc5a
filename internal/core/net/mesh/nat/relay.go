package nat

import (
	"cmp"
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
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/meshnode/meshnode/internal/core/net/mesh/link"
	"github.com/meshnode/meshnode/internal/core/net/mesh/relay"
)

const (
	// maxRelays is how many relays a node advertises. More would not fit in its 512 bytes of metadata
	// next to its own addresses.
	maxRelays = 3
	// relayAddrs bounds the addresses of one relay.
	relayAddrs = 2
	// renewInterval is how often a reservation is repeated.
	renewInterval  = 6 * time.Hour
	reserveTimeout = 10 * time.Second
	// reserveRetry is the delay before a relay is asked again after a failure.
	reserveRetry = 10 * time.Second
)

// relays manages the relays that this node advertises. A member that shares no neighbor with this node
// finds it through them.
type relays struct {
	host     host.Host
	addrsOf  func(peer.ID) []ma.Multiaddr
	dialable func(ma.Multiaddr) bool // reports whether others can dial an address
	// isOutside reports whether a member is known to be beyond this node's NAT or region.
	isOutside func(network.Conn) bool
	log       *slog.Logger

	// Only maintain uses next, from a single goroutine.
	next map[peer.ID]time.Time // when to retry a relay that refused

	mu   sync.Mutex
	used map[peer.ID]*reservation // only maintain modifies it
}

// reservation is an immutable record of a slot at a relay. It is void once conn has closed.
type reservation struct {
	conn    network.Conn
	addrs   []ma.Multiaddr
	renewAt time.Time
}

// maintain keeps a reservation at each of the best relays, if any is needed. Other reservations are no
// longer advertised, and end with their connections.
func (r *relays) maintain(ctx context.Context, needed bool, now time.Time) {
	var best []peer.ID
	if needed {
		best = r.choose(now)
	}
	r.mu.Lock()
	held := r.used
	r.mu.Unlock()
	kept := map[peer.ID]*reservation{}
	for _, p := range best {
		if h := held[p]; h != nil && !h.conn.IsClosed() && now.Before(h.renewAt) {
			// The relay's own addresses may arrive late or change.
			kept[p] = &reservation{conn: h.conn, renewAt: h.renewAt, addrs: r.circuitAddrs(p, h.conn)}
			continue
		}
		h, err := r.reserve(ctx, p)
		if err != nil {
			r.next[p] = time.Now().Add(reserveRetry)
			r.log.Debug("relay reservation failed", "relay", p, "err", err)
			continue
		}
		if held[p] == nil {
			r.log.Info("this node can be reached through a relay", "relay", p)
		}
		kept[p] = h
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.used = kept
}

// evidence says how much is known about a relay's use to members that cannot dial this node. Lower is
// better.
type evidence int

const (
	evidenceCarries evidence = iota // it connects such a member to this node now
	evidenceOutside                 // it is beyond this node's NAT or region, as such members are
	evidenceNone                    // it may be as hard to reach as this node
)

// choose returns the relays to advertise, among the directly connected members of any region. Those
// without evidence count only if there are no others. The order among equals differs from node to node.
func (r *relays) choose(now time.Time) []peer.ID {
	net := r.host.Network()
	carriers := relay.Carriers(net)
	known := map[peer.ID]evidence{}
	hidden := map[peer.ID]int{} // 1 if the member needs relays itself
	for _, p := range net.Peers() {
		c := link.DirectConn(net, p)
		if c == nil || !relay.Supports(r.host, p, proto.ProtoIDv2Hop) || now.Before(r.next[p]) {
			continue
		}
		switch {
		case carriers[p]:
			known[p] = evidenceCarries
		case r.isOutside(c):
			known[p] = evidenceOutside
		default:
			known[p] = evidenceNone
		}
		if slices.ContainsFunc(r.addrsOf(p), link.IsRelayed) {
			hidden[p] = 1
		}
	}
	best := slices.SortedFunc(maps.Keys(known), func(a, b peer.ID) int {
		return cmp.Or(cmp.Compare(known[a], known[b]), cmp.Compare(hidden[a], hidden[b]), slices.Compare(r.rank(a), r.rank(b)))
	})
	if len(best) > 0 && known[best[0]] != evidenceNone {
		best = slices.DeleteFunc(best, func(p peer.ID) bool { return known[p] == evidenceNone })
	}
	return best[:min(len(best), maxRelays)]
}

// rank returns the sort key of p in this node's own order of relays.
func (r *relays) rank(p peer.ID) []byte {
	sum := sha256.Sum256([]byte(r.host.ID() + p))
	return sum[:]
}

// reserve obtains a reservation at p.
func (r *relays) reserve(ctx context.Context, p peer.ID) (*reservation, error) {
	ctx, cancel := context.WithTimeout(network.WithNoDial(ctx, "reserve"), reserveTimeout)
	defer cancel()
	conn := link.DirectConn(r.host.Network(), p)
	if conn == nil {
		return nil, network.ErrNoConn
	}
	if _, err := client.Reserve(ctx, r.host, peer.AddrInfo{ID: p}); err != nil {
		return nil, err
	}
	return &reservation{conn: conn, renewAt: time.Now().Add(renewInterval), addrs: r.circuitAddrs(p, conn)}, nil
}

// circuitAddrs returns this node's addresses through relay p. It uses p's public addresses first,
// then the address at which this node dialed p, then p's other addresses.
func (r *relays) circuitAddrs(p peer.ID, conn network.Conn) []ma.Multiaddr {
	var public, other []ma.Multiaddr
	if conn.Stat().Direction == network.DirOutbound && r.dialable(conn.RemoteMultiaddr()) {
		other = append(other, conn.RemoteMultiaddr())
	}
	for _, a := range r.addrsOf(p) {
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
	if len(out) == 0 {
		return []ma.Multiaddr{link.Through(p)} // others may know its address
	}
	for i, a := range out {
		out[i] = a.Encapsulate(link.Through(p))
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

// advertised returns the relays in use, sorted.
func (r *relays) advertised() []peer.ID {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Sorted(maps.Keys(r.used))
}
