package link

import (
	"slices"
	"strings"

	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
)

const (
	// MaxAddrs bounds the addresses of one peer, and MaxAddrBytes the size of each.
	MaxAddrs     = 8
	MaxAddrBytes = 128
)

// EncodeAddrs returns the binary form of up to MaxAddrs addresses, skipping oversized ones.
func EncodeAddrs(addrs []ma.Multiaddr) [][]byte {
	var out [][]byte
	for _, a := range addrs {
		if len(out) < MaxAddrs && len(a.Bytes()) <= MaxAddrBytes {
			out = append(out, a.Bytes())
		}
	}
	return out
}

// DecodeAddrs decodes binary addresses, skipping oversized and malformed ones.
func DecodeAddrs(encoded [][]byte) []ma.Multiaddr {
	var out []ma.Multiaddr
	for _, b := range encoded {
		if len(b) > MaxAddrBytes {
			continue
		}
		if a, err := ma.NewMultiaddrBytes(b); err == nil {
			out = append(out, a)
		}
	}
	return out
}

// loopbackLast moves loopback addresses to the end and drops IPv6 link-local addresses.
func loopbackLast(addrs []ma.Multiaddr) []ma.Multiaddr {
	var far, near []ma.Multiaddr
	for _, a := range addrs {
		switch {
		case manet.IsIP6LinkLocal(a):
		case manet.IsIPLoopback(a):
			near = append(near, a)
		default:
			far = append(far, a)
		}
	}
	return append(far, near...)
}

// JoinAddrs puts verified addresses first and reserves room for relayed ones, which may be the only
// way to reach the node.
func JoinAddrs(open, own, relayed []ma.Multiaddr) []ma.Multiaddr {
	var out []ma.Multiaddr
	for _, a := range slices.Concat(open, own) {
		if len(out) < MaxAddrs-len(relayed) {
			out = AppendNew(out, a)
		}
	}
	return append(out, relayed...)
}

// Fit cuts a list to MaxAddrs addresses. It keeps the first ones and those through relays.
func Fit(addrs []ma.Multiaddr) []ma.Multiaddr {
	var direct, relayed []ma.Multiaddr
	for _, a := range addrs {
		if IsRelayed(a) {
			relayed = AppendNew(relayed, a)
		} else {
			direct = append(direct, a)
		}
	}
	return JoinAddrs(nil, direct, relayed)
}

// FirstOfEachFamily returns the first address, and the first one of the other IP family that is not
// loopback.
func FirstOfEachFamily(addrs []ma.Multiaddr) []ma.Multiaddr {
	isIPv6 := func(a ma.Multiaddr) bool { return len(a) > 0 && a[0].Code() == ma.P_IP6 }
	for _, a := range addrs {
		if isIPv6(a) != isIPv6(addrs[0]) && !manet.IsIPLoopback(a) {
			return []ma.Multiaddr{addrs[0], a}
		}
	}
	return addrs[:min(len(addrs), 1)]
}

// AppendNew appends a to list unless it is nil or a duplicate, or list has MaxAddrs entries.
func AppendNew(list []ma.Multiaddr, a ma.Multiaddr) []ma.Multiaddr {
	if a == nil || len(list) >= MaxAddrs || slices.ContainsFunc(list, a.Equal) {
		return list
	}
	return append(list, a)
}

// WithID formats addresses with the suffix /p2p/ID.
func WithID(addrs []ma.Multiaddr, p peer.ID) []string {
	out := make([]string, 0, len(addrs))
	for _, a := range addrs {
		out = append(out, a.String()+"/p2p/"+p.String())
	}
	return out
}

// IsRelayed reports whether an address leads through a relay.
func IsRelayed(a ma.Multiaddr) bool {
	_, err := a.ValueForProtocol(ma.P_CIRCUIT)
	return err == nil
}

// AnyRelay is the address of any peer through a relay that is chosen when it is dialed.
var AnyRelay = ma.StringCast("/p2p-circuit")

// Through returns the address of any peer through the given relay.
func Through(relay peer.ID) ma.Multiaddr {
	return ma.StringCast("/p2p/" + relay.String() + "/p2p-circuit")
}

// RelaysOf returns the relays that an address names, nearest first.
func RelaysOf(a ma.Multiaddr) []peer.ID {
	var out []peer.ID
	for i := 1; i < len(a); i++ {
		if a[i].Code() == ma.P_CIRCUIT && a[i-1].Code() == ma.P_P2P {
			out = append(out, peer.ID(a[i-1].RawValue()))
		}
	}
	return out
}

// PlainTCP reports whether a is a TCP address with a global unicast IP, private ranges included.
// Members may ask each other to dial only such addresses.
func PlainTCP(a ma.Multiaddr) bool {
	if len(a) != 2 || a[1].Code() != ma.P_TCP {
		return false
	}
	if a[0].Code() != ma.P_IP4 && a[0].Code() != ma.P_IP6 {
		return false
	}
	ip, err := manet.ToIP(a)
	return err == nil && ip.IsGlobalUnicast()
}

// HostPort formats a as HOST:PORT.
func HostPort(a ma.Multiaddr) string {
	_, text, err := manet.DialArgs(a)
	if err != nil {
		return a.String()
	}
	return text
}

// HostPorts formats the TCP addresses as HOST:PORT. It omits loopback addresses if there are
// others, because they would reach this machine instead.
func HostPorts(addrs []ma.Multiaddr) []string {
	var far, near []string
	for _, a := range addrs {
		network, text, err := manet.DialArgs(a)
		switch {
		case err != nil || !strings.HasPrefix(network, "tcp"):
		case manet.IsIPLoopback(a):
			near = append(near, text)
		default:
			far = append(far, text)
		}
	}
	if len(far) > 0 {
		return far
	}
	return near
}
