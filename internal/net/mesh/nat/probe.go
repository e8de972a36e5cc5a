package nat

import (
	"context"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/meshnode/meshnode/internal/net/mesh/link"
)

// dialBackResult is one member's answer to a dial-back request.
type dialBackResult struct {
	open    []bool
	seen    ma.Multiaddr // this node's address as the member sees it
	local   ma.Multiaddr // this node's end of the same connection
	foreign bool         // the member is on another network
}

// probe asks one member of each network to dial this node. It returns false if no member answered.
func (n *Service) probe(ctx context.Context, addrs []ma.Multiaddr) bool {
	probers, own := n.chooseProbers()
	if len(probers) == 0 || len(addrs) == 0 {
		return false
	}
	var mu sync.Mutex
	var got []dialBackResult
	var wg sync.WaitGroup
	for network, p := range probers {
		wg.Go(func() {
			open, seen, local, err := requestDialBack(ctx, n.host, p, addrs)
			if err != nil {
				n.log.Debug("reachability probe failed", "err", err)
				return
			}
			mu.Lock()
			defer mu.Unlock()
			got = append(got, dialBackResult{open: open, seen: seen, local: local, foreign: !own[network]})
		})
	}
	wg.Wait()
	if len(got) == 0 {
		return false
	}
	n.conclude(got, addrs)
	return true
}

// chooseProbers picks one member for each network, and also returns this machine's own networks.
func (n *Service) chooseProbers() (map[netip.Prefix]peer.ID, map[netip.Prefix]bool) {
	own := ownNetworks()
	var near, far []netip.Prefix
	of := map[netip.Prefix][]peer.ID{}
	for _, p := range n.cfg.Members.Live() {
		c := link.DirectConn(n.host.Network(), p)
		if p == n.host.ID() || c == nil {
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

// conclude updates the reachability from the answers. A node behind a NAT is still reachable from
// its own network, so it counts as private once half of the networks fail to reach it. A public
// node becomes private only after two such rounds in a row.
func (n *Service) conclude(got []dialBackResult, addrs []ma.Multiaddr) {
	reached := make([]bool, len(addrs))
	yes, no := 0, 0
	var observed, external []ma.Multiaddr
	for _, a := range got {
		if slices.Contains(a.open, true) {
			yes++
		} else {
			no++
		}
		for i, open := range a.open {
			reached[i] = reached[i] || (open && (a.foreign || len(got) == 1 || !isPrivate(addrs[i])))
		}
		if a.foreign {
			observed = link.AppendNew(observed, a.seen)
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
	was := n.state
	if no < yes {
		n.state, n.failures = ReachPublic, 0
	} else if n.failures++; n.state != ReachPublic || n.failures > 1 {
		n.state = ReachPrivate
	}
	if was != n.state {
		n.log.Info("reachability changed", "state", n.state, "reachable_from_networks", yes, "unreachable_from_networks", no)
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
