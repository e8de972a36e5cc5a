package attach

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/meshnode/meshnode/internal/base/sockdiag"
)

// ProbeListeners returns an error if this system does not tell which socket listens on a port.
func ProbeListeners() error {
	if _, err := sockdiag.Listeners(1); err != nil {
		return fmt.Errorf("the kernel does not list its listeners (%w); run modprobe tcp_diag, and let the node use AF_NETLINK", err)
	}
	return nil
}

// listenersAt returns the inodes of the sockets that may accept a connection to an address.
func listenersAt(to netip.AddrPort) (inodes []uint32, err error) {
	listeners, err := sockdiag.Listeners(to.Port())
	if err != nil {
		return nil, fmt.Errorf("%w: listing the machine's listeners: %w", ErrUnsupported, err)
	}
	for _, l := range listeners {
		if l.MayAccept(to) {
			inodes = append(inodes, l.Inode)
		}
	}
	return inodes, nil
}

// listenersOn returns the ports of the sockets that may accept a connection to one of the addresses, by inode.
func listenersOn(addresses []netip.Addr) (map[uint32]int, error) {
	listeners, err := sockdiag.Listeners(0)
	if err != nil {
		return nil, fmt.Errorf("%w: listing the machine's listeners: %w", ErrUnsupported, err)
	}
	ports := map[uint32]int{}
	for _, l := range listeners {
		port := l.Address.Port()
		if slices.ContainsFunc(addresses, func(a netip.Addr) bool { return l.MayAccept(netip.AddrPortFrom(a, port)) }) {
			ports[l.Inode] = int(port)
		}
	}
	return ports, nil
}
