package nat

import (
	"net"
	"net/netip"
	"slices"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/meshnode/meshnode/internal/core/net/mesh/link"
	"github.com/meshnode/meshnode/protocol"
)

// A failed hole punch spoils its pair of ports. Both NATs remember the dials for minutes, so the
// first packet of the next attempt gets through before the other side dials, and the listener
// answers it. The NAT drops that answer because it does not match the remembered dial, and the
// half-open connection then blocks the new dial.
//
// So from the second attempt on, each side also offers a spare port, which no NAT knows and which
// has no listener. The two spare ports dial each other. This works if the NATs preserve port
// numbers, as most do. The spare port is the last offered address, and has the IP of the first.

// SparePorts holds the spare ports of the latest attempt with each member. The zero value is ready
// for concurrent use.
type SparePorts struct {
	mu sync.Mutex
	of map[peer.ID]sparePair
}

// sparePair holds both sides' spare ports. A side that offered none has the zero value.
type sparePair struct {
	own    int
	remote netip.AddrPort
}

// offer begins an attempt with p, and returns the external addresses to offer.
func (s *SparePorts) offer(p peer.ID, outer []ma.Multiaddr) []ma.Multiaddr {
	if len(outer) == 0 {
		return nil
	}
	port := unusedPort()
	s.mu.Lock()
	defer s.mu.Unlock()
	pair, tried := s.of[p]
	if s.of == nil || !tried && len(s.of) >= protocol.MaxRegionMembers {
		s.of = map[peer.ID]sparePair{}
	}
	pair.own = 0
	if tried && port != 0 {
		pair.own = port
		spare := netip.AddrPortFrom(addrPortOf(outer[0]).Addr(), uint16(port))
		outer = slices.Concat(outer[:min(len(outer), link.MaxAddrs-1)], multiaddrsOf(spare))
	}
	s.of[p] = pair
	return outer
}

// accept records the spare port among the addresses that p offered. It must follow offer.
func (s *SparePorts) accept(p peer.ID, addrs []ma.Multiaddr) {
	s.mu.Lock()
	defer s.mu.Unlock()
	pair, offered := s.of[p]
	if !offered {
		return
	}
	pair.remote = netip.AddrPort{}
	if len(addrs) > 1 {
		if last := addrPortOf(addrs[len(addrs)-1]); last.Addr() == addrPortOf(addrs[0]).Addr() {
			pair.remote = last
		}
	}
	s.of[p] = pair
}

// portFor returns the local spare port from which to dial to, or 0 if to is not a spare port.
func (s *SparePorts) portFor(to netip.AddrPort) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, pair := range s.of {
		if pair.remote == to {
			return pair.own
		}
	}
	return 0
}

// unusedPort returns a port that is currently free, or 0.
func unusedPort() int {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return 0
	}
	defer l.Close()
	return l.Addr().(*net.TCPAddr).Port
}

// addrPortOf converts a TCP multiaddr. It returns the zero value for other addresses.
func addrPortOf(a ma.Multiaddr) netip.AddrPort {
	addr, _ := manet.ToNetAddr(a)
	tcp, is := addr.(*net.TCPAddr)
	if !is {
		return netip.AddrPort{}
	}
	return unmapped(tcp)
}

// unmapped converts a to the canonical form, in which IPv4 addresses are comparable.
func unmapped(a *net.TCPAddr) netip.AddrPort {
	return netip.AddrPortFrom(a.AddrPort().Addr().Unmap(), uint16(a.Port))
}

// multiaddrsOf returns a as a one-element list, or nil for the zero value.
func multiaddrsOf(a netip.AddrPort) []ma.Multiaddr {
	m, err := manet.FromNetAddr(net.TCPAddrFromAddrPort(a))
	if !a.IsValid() || err != nil {
		return nil
	}
	return []ma.Multiaddr{m}
}
