package nat

import (
	"context"
	"errors"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/meshnode/meshnode/internal/base/backoff"
	"github.com/meshnode/meshnode/internal/core/net/mesh/link"
	"github.com/meshnode/meshnode/protocol"
)

// dialBackResult is one member's answer to a dial-back request.
type dialBackResult struct {
	open    []bool
	seen    ma.Multiaddr // this node's address as the member sees it
	local   ma.Multiaddr // this node's end of the same connection
	network netip.Prefix // the member's
	foreign bool         // the member is on another network
}

// probeSchedule decides when to probe. The zero value is due at once.
type probeSchedule struct {
	interval   time.Duration
	last, next time.Time
}

// isDue reports whether to probe now. newest is when the most recent network became connected, or
// zero if no member can be asked.
func (s *probeSchedule) isDue(now, newest time.Time) bool {
	if newest.IsZero() {
		return false
	}
	if newest.After(s.last) && now.Sub(s.last) >= newNetworkGap {
		return true
	}
	return !now.Before(s.next)
}

// advance records a probe. The interval doubles while a network may still be settling, and is limit after that.
func (s *probeSchedule) advance(now time.Time, limit time.Duration) {
	s.interval = backoff.Policy{First: 2 * minProbeInterval, Max: limit}.Next(s.interval)
	if s.interval > settledProbeInterval {
		s.interval = limit
	}
	s.last = now
	s.next = now.Add(s.interval/2 + rand.N(s.interval/2))
}

// newestNetwork returns when this node last gained its only direct connection to some network, or zero
// if it has none.
func (n *Service) newestNetwork() time.Time {
	oldest := map[netip.Prefix]time.Time{}
	for _, c := range n.host.Network().Conns() {
		if link.IsRelayed(c.RemoteMultiaddr()) {
			continue
		}
		from, opened := networkOf(c.RemoteMultiaddr()), c.Stat().Opened
		if at, known := oldest[from]; !known || opened.Before(at) {
			oldest[from] = opened
		}
	}
	var newest time.Time
	for _, at := range oldest {
		if at.After(newest) {
			newest = at
		}
	}
	return newest
}

// probe asks one member of each network to dial this node, and records the answers. If one is busy, its
// answer may be the one that matters, so the others are discarded and probe returns false.
func (n *Service) probe(ctx context.Context, addrs []ma.Multiaddr) (complete bool) {
	probers, own := n.chooseProbers()
	if len(probers) == 0 || len(addrs) == 0 {
		return true
	}
	var busy atomic.Bool
	var mu sync.Mutex
	var got []dialBackResult
	var wg sync.WaitGroup
	for network, p := range probers {
		wg.Go(func() {
			open, seen, local, err := requestDialBack(ctx, n.host, p, addrs)
			if errors.Is(err, errBusy) {
				busy.Store(true)
			}
			if err != nil {
				n.log.Debug("reachability probe failed", "err", err)
				return
			}
			mu.Lock()
			defer mu.Unlock()
			got = append(got, dialBackResult{open: open, seen: seen, local: local, network: network, foreign: !own[network]})
		})
	}
	wg.Wait()
	if busy.Load() {
		return false
	}
	if len(got) > 0 {
		n.conclude(got, addrs)
	}
	return true
}

// chooseProbers picks one member for each network, and also returns this machine's own networks.
func (n *Service) chooseProbers() (map[netip.Prefix]peer.ID, map[netip.Prefix]bool) {
	own := ownNetworks()
	var near, far []netip.Prefix
	of := map[netip.Prefix][]peer.ID{}
	for _, p := range n.host.Network().Peers() {
		c := link.DirectConn(n.host.Network(), p)
		if c == nil || !link.Lists(n.host, p, protocol.ReachProtocol) {
			continue
		}
		from := networkOf(c.RemoteMultiaddr())
		if of[from] == nil && own[from] {
			near = append(near, from)
		} else if of[from] == nil {
			far = append(far, from)
		}
		of[from] = append(of[from], p)
	}
	rand.Shuffle(len(far), func(i, j int) { far[i], far[j] = far[j], far[i] })
	out := map[netip.Prefix]peer.ID{}
	for _, from := range append(far, near...) {
		if len(out) < maxProbers {
			out[from] = of[from][rand.N(len(of[from]))]
		}
	}
	return out, own
}

// conclude updates the reachability from the answers. The node is public if a member on another network
// reached it at a public address, or if every member reached it. A public node becomes private only
// after two rounds in a row without that.
func (n *Service) conclude(got []dialBackResult, addrs []ma.Multiaddr) {
	reached := make([]bool, len(addrs))
	blocked := map[netip.Prefix]bool{}
	fromOutside := false
	var observed, external []ma.Multiaddr
	for _, a := range got {
		if !slices.Contains(a.open, true) {
			blocked[a.network] = true
		}
		for i, open := range a.open {
			// That a neighbor reaches a private address says nothing, unless it is the only witness.
			informative := a.foreign || len(got) == 1 || !isPrivate(addrs[i])
			if open && informative {
				reached[i] = true
			}
			if open && a.foreign && !isPrivate(addrs[i]) {
				fromOutside = true
			}
		}
		if a.foreign {
			observed = link.AppendNew(observed, a.seen)
		}
		// A member that sees this node's own private address is behind the same NAT.
		sameSide := isPrivate(a.seen) && a.seen[:1].Equal(a.local[:1])
		if a.foreign && !sameSide {
			external = link.AppendNew(external, n.externalAddr(a))
		}
	}
	var open []ma.Multiaddr
	for i, a := range addrs {
		if reached[i] {
			open = append(open, a)
		}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.open, n.observed, n.external = open, observed, external
	n.blocked = blocked
	was := n.state
	if fromOutside || len(blocked) == 0 {
		n.state, n.failures = ReachPublic, 0
	} else if n.failures++; n.state != ReachPublic || n.failures > 1 {
		n.state = ReachPrivate
	}
	if was != n.state {
		n.log.Info("reachability changed", "state", n.state, "networks_asked", len(got), "networks_failed", len(blocked))
	}
}

// isPrivate reports whether a is meaningful only within one network.
func isPrivate(a ma.Multiaddr) bool { return !manet.IsPublicAddr(a) }

// externalAddr infers the NAT's mapping of the listening port from an answer. The result is exact
// if the connection came from that port. Otherwise it assumes that the NAT preserves the port, as
// most do.
func (n *Service) externalAddr(a dialBackResult) ma.Multiaddr {
	ip, _ := ma.SplitFirst(a.seen)
	for _, l := range n.host.Network().ListenAddresses() {
		port, err := l.ValueForProtocol(ma.P_TCP)
		if err != nil || ip == nil || l.Protocols()[0].Code != ip.Protocol().Code {
			continue
		}
		if local, err := a.local.ValueForProtocol(ma.P_TCP); err == nil && local == port {
			return a.seen
		}
		tcp, err := ma.NewComponent("tcp", port)
		if err != nil {
			return nil
		}
		return ip.Multiaddr().Encapsulate(tcp.Multiaddr())
	}
	return nil
}
