package link

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/libp2p/go-netroute"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
)

// rankTTL is how long the order of an unchanged set of addresses is reused. Ranking asks the kernel
// about every interface, and a host of containers has hundreds.
const rankTTL = 10 * time.Second

// Listeners reports where a host can be dialed. It replaces libp2p's own list, which is unordered and
// up to a minute old. It is safe for concurrent use.
type Listeners struct {
	bound func() []ma.Multiaddr

	mu       sync.Mutex
	present  []netip.Addr // the machine's addresses when they were ranked
	ranked   []netip.Addr // best first
	rankedAt time.Time
}

// NewListeners returns the Listeners of a host whose sockets are bound to the addresses that bound
// returns.
func NewListeners(bound func() []ma.Multiaddr) *Listeners { return &Listeners{bound: bound} }

// ListenAddresses returns the addresses of the host's sockets, which may be wildcards, sorted.
func (l *Listeners) ListenAddresses() []ma.Multiaddr {
	addrs := slices.DeleteFunc(l.bound(), IsRelayed) // the relay client's listener is no socket
	slices.SortFunc(addrs, ma.Multiaddr.Compare)
	return addrs
}

// InterfaceListenAddresses returns the addresses at which the host can be dialed now, best first. A
// wildcard yields the machine's addresses of its IP family. If those cannot be listed, the error comes
// with the remaining addresses.
func (l *Listeners) InterfaceListenAddresses() ([]ma.Multiaddr, error) {
	bound := l.ListenAddresses()
	if !slices.ContainsFunc(bound, manet.IsIPUnspecified) {
		return expand(bound, nil), nil
	}
	ips, err := l.rankedIPs()
	return expand(bound, ips), err
}

// expand replaces each wildcard in bound by the ips of its family, in their order. Addresses that the
// user chose come first, and loopback addresses last.
func expand(bound []ma.Multiaddr, ips []netip.Addr) []ma.Multiaddr {
	out := slices.DeleteFunc(slices.Clone(bound), manet.IsIPUnspecified)
	for _, ip := range ips {
		host, err := manet.FromIP(ip.AsSlice())
		if err != nil {
			continue
		}
		for _, a := range bound {
			if manet.IsIPUnspecified(a) && a[0].Code() == host[0].Code() {
				out = append(out, slices.Concat(host, a[1:]))
			}
		}
	}
	return loopbackLast(out)
}

// rankedIPs returns the machine's current IP addresses, best first.
func (l *Listeners) rankedIPs() ([]netip.Addr, error) {
	present, err := MachineIPs()
	if err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if slices.Equal(present, l.present) && time.Since(l.rankedAt) < rankTTL {
		return l.ranked, nil
	}
	interfaces, err := readInterfaces()
	if err != nil {
		return nil, fmt.Errorf("listing this machine's interfaces: %w", err)
	}
	l.present = present
	l.ranked = rank(interfaces, defaultSources())
	l.rankedAt = time.Now()
	return l.ranked, nil
}

// MachineIPs returns the machine's current IP addresses, sorted. It omits the link-local ones of IPv6,
// which come and go with every container.
func MachineIPs() ([]netip.Addr, error) {
	addrs, err := net.InterfaceAddrs()
	if err != nil {
		return nil, fmt.Errorf("listing this machine's addresses: %w", err)
	}
	var ips []netip.Addr
	for _, a := range addrs {
		prefix, err := netip.ParsePrefix(a.String())
		if ip := prefix.Addr(); err == nil && (ip.Is4() || !ip.IsLinkLocalUnicast()) {
			ips = append(ips, ip)
		}
	}
	slices.SortFunc(ips, netip.Addr.Compare)
	return ips, nil
}

// netInterface is a network interface of this machine.
type netInterface struct {
	name    string
	running bool
	ips     []netip.Addr
}

func readInterfaces() ([]netInterface, error) {
	all, err := net.Interfaces()
	if err != nil {
		return nil, err
	}
	var out []netInterface
	for _, i := range all {
		addrs, _ := i.Addrs() // the interface may have just been removed
		found := netInterface{name: i.Name, running: i.Flags&net.FlagRunning != 0}
		for _, a := range addrs {
			if prefix, err := netip.ParsePrefix(a.String()); err == nil {
				found.ips = append(found.ips, prefix.Addr())
			}
		}
		out = append(out, found)
	}
	return out, nil
}

// defaultSources returns the source address of each IP family's default route. It sends nothing.
func defaultSources() []netip.Addr {
	routes, err := netroute.New()
	if err != nil {
		return nil
	}
	var out []netip.Addr
	for _, anywhere := range []string{"192.0.2.1", "2001:db8::1"} { // reserved for documentation
		_, _, source, err := routes.Route(net.ParseIP(anywhere))
		if ip, ok := netip.AddrFromSlice(source); ok && err == nil {
			out = append(out, ip.Unmap())
		}
	}
	return out
}

// tier says how likely another machine is to reach an address. Lower is better.
type tier int

const (
	tierDefault tier = iota // the source of a default route
	tierFirst               // the first address of its family on an interface
	tierExtra               // a further one, such as a temporary IPv6 address
	tierLocal               // link-local, or on an interface that is down or leads only to containers or virtual machines
)

// localBridges are the prefixes of interfaces that lead to this machine's containers and virtual
// machines.
var localBridges = []string{"docker", "br-", "veth", "virbr", "lxcbr", "lxdbr", "incusbr", "podman", "cni", "vboxnet", "vmnet"}

// isLocal reports whether other machines are unlikely to reach the interface.
func (i netInterface) isLocal() bool {
	return !i.running || slices.ContainsFunc(localBridges, func(prefix string) bool { return strings.HasPrefix(i.name, prefix) })
}

// rank sorts the addresses of the interfaces by tier, and then public before private and IPv4 before
// IPv6. Lists of addresses are cut at MaxAddrs, so many addresses of one interface or family must not
// displace the only one of another.
func rank(interfaces []netInterface, defaults []netip.Addr) []netip.Addr {
	tiers := map[netip.Addr]tier{}
	var ips []netip.Addr
	for _, i := range interfaces {
		hasFamily := map[int]bool{} // by the length of an address
		for _, ip := range i.ips {
			if _, listed := tiers[ip]; listed {
				continue
			}
			ips = append(ips, ip)
			switch {
			case !ip.IsGlobalUnicast():
				tiers[ip] = tierLocal
				continue
			case slices.Contains(defaults, ip):
				tiers[ip] = tierDefault
			case i.isLocal():
				tiers[ip] = tierLocal
			case hasFamily[ip.BitLen()]:
				tiers[ip] = tierExtra
			default:
				tiers[ip] = tierFirst
			}
			hasFamily[ip.BitLen()] = true
		}
	}
	private := func(ip netip.Addr) int {
		if ip.IsPrivate() || !ip.IsGlobalUnicast() {
			return 1
		}
		return 0
	}
	slices.SortStableFunc(ips, func(a, b netip.Addr) int {
		return cmp.Or(cmp.Compare(tiers[a], tiers[b]), cmp.Compare(private(a), private(b)), cmp.Compare(a.BitLen(), b.BitLen()))
	})
	return ips
}
