package dial

import (
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/meshnode/meshnode/internal/core/net/mesh/link"
)

// ipv6Delay is the head start of IPv4, as in RFC 8305 with the families exchanged.
const ipv6Delay = 250 * time.Millisecond

// searchDelay is the head start of all other addresses before members are asked to relay. It ends early
// if they have all failed.
const searchDelay = time.Second

// Rank schedules the dials to one peer's addresses. Unlike libp2p's default it prefers IPv4, because
// only a connection over IPv4 reveals the NAT's address, which hole punching needs. Relays come last.
func Rank(addrs []ma.Multiaddr) []network.AddrDelay {
	var ipv6, others []ma.Multiaddr
	var search []network.AddrDelay
	for _, a := range addrs {
		if a.Equal(link.AnyRelay) {
			search = []network.AddrDelay{{Addr: a, Delay: searchDelay}}
		} else if len(a) > 0 && a[0].Code() == ma.P_IP6 && !link.IsRelayed(a) {
			ipv6 = append(ipv6, a)
		} else {
			others = append(others, a)
		}
	}
	hasIPv4 := slices.ContainsFunc(others, link.PlainTCP)
	hasIPv6 := slices.ContainsFunc(ipv6, manet.IsPublicAddr)
	out := swarm.DefaultDialRanker(others)
	for i, d := range out {
		if hasIPv6 && link.IsRelayed(d.Addr) {
			out[i].Delay = max(d.Delay, ipv6Delay+swarm.RelayDelay)
		}
	}
	for _, d := range swarm.DefaultDialRanker(ipv6) {
		if hasIPv4 {
			d.Delay += ipv6Delay
		}
		out = append(out, d)
	}
	return append(out, search...)
}
