package mesh

import (
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strconv"

	ma "github.com/multiformats/go-multiaddr"

	"github.com/meshnode/meshnode/internal/core/net/mesh/link"
)

// maxAnnounce bounds the configured external addresses. It leaves half of the advertised addresses
// for the node's own.
const maxAnnounce = link.MaxAddrs / 2

// hostName matches a name that is valid in DNS or /etc/hosts.
var hostName = regexp.MustCompile(`^[A-Za-z0-9]([A-Za-z0-9._-]*[A-Za-z0-9])?$`)

// ParseAnnounce parses an address at which others can reach a node although it does not listen
// there, such as a router's forwarded port. It accepts HOST:PORT, or a multiaddr with an IP address
// or DNS name and a TCP port.
func ParseAnnounce(text string) (ma.Multiaddr, error) {
	addr, err := ma.NewMultiaddr(text)
	if err != nil {
		if addr, err = fromHostPort(text); err != nil {
			return nil, errBadAnnounce(text)
		}
	}
	parts := addr.Protocols()
	if len(parts) != 2 || parts[1].Code != ma.P_TCP {
		return nil, errBadAnnounce(text)
	}
	host, err := addr.ValueForProtocol(parts[0].Code)
	port, _ := addr.ValueForProtocol(ma.P_TCP)
	if err != nil || port == "0" || len(addr.Bytes()) > link.MaxAddrBytes {
		return nil, errBadAnnounce(text)
	}
	switch parts[0].Code {
	case ma.P_IP4, ma.P_IP6:
		if ip, err := netip.ParseAddr(host); err != nil || ip.IsUnspecified() || ip.IsMulticast() {
			return nil, errBadAnnounce(text)
		}
	case ma.P_DNS, ma.P_DNS4, ma.P_DNS6:
		if !hostName.MatchString(host) {
			return nil, errBadAnnounce(text)
		}
	default:
		return nil, errBadAnnounce(text)
	}
	return addr, nil
}

func errBadAnnounce(text string) error {
	return fmt.Errorf("%q is not a dialable address and TCP port, like 203.0.113.7:4001, node.example.org:4001 or /ip4/203.0.113.7/tcp/4001", text)
}

// fromHostPort converts HOST:PORT to a multiaddr.
func fromHostPort(text string) (ma.Multiaddr, error) {
	host, port, err := net.SplitHostPort(text)
	if err != nil {
		return nil, err
	}
	if _, err := strconv.ParseUint(port, 10, 16); err != nil { // service names differ between machines
		return nil, err
	}
	family := "dns"
	if ip, err := netip.ParseAddr(host); err == nil {
		family = "ip6"
		if ip.Unmap().Is4() {
			family, host = "ip4", ip.Unmap().String()
		}
	}
	return ma.NewMultiaddr("/" + family + "/" + host + "/tcp/" + port)
}

// announced returns the configured external addresses.
func (c Config) announced() []ma.Multiaddr {
	var out []ma.Multiaddr
	for _, text := range c.Announce {
		if a, err := ParseAnnounce(text); err == nil { // validate has rejected invalid ones
			out = link.AppendNew(out, a)
		}
	}
	return out
}

// JoinAddrs returns the HOST:PORT addresses at which a joining node looks for a member, in the order
// of its token. It returns nil for a node that was already a member when it started.
func (m *Mesh) JoinAddrs() []string {
	if !m.id.Newcomer {
		return nil
	}
	var all []ma.Multiaddr
	for _, hint := range m.id.Hints {
		all = append(all, hint.Addrs...)
	}
	for _, p := range m.book.Peers() {
		all = append(all, m.book.Addrs(p)...)
	}
	var out []string
	for _, text := range link.HostPorts(all) {
		if !slices.Contains(out, text) {
			out = append(out, text)
		}
	}
	return out
}

// OfferedAddrs returns the addresses to give to a node that does not know this one yet, best first:
// the advertised ones and the router's port mappings. A lone node cannot verify its mappings, but they
// may be the only way in from outside. There are no more than an address book keeps for one peer.
func (m *Mesh) OfferedAddrs() []string {
	all := slices.Concat(m.cfg.announced(), m.nat.Load().Mappings(), m.addrs())
	return link.WithID(link.Fit(all), m.id.ID)
}
