package attach

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"slices"
	"syscall"

	"golang.org/x/sys/unix"
)

// The kernel lists its listeners through sock_diag(7). Reading /proc/net/tcp would take milliseconds, because
// that also walks the table of connections.

// maxDiagReply is the most that the kernel puts into one datagram of a dump.
const maxDiagReply = 32 << 10

// diagID is struct inet_diag_sockid.
type diagID struct {
	Port, PeerPort       [2]byte
	Address, PeerAddress [16]byte
	_                    [3]uint32
}

// diagRequest is struct inet_diag_req_v2 after its header.
type diagRequest struct {
	Header           unix.NlMsghdr
	Family, Protocol uint8
	_                [2]uint8
	States           uint32
	ID               diagID
}

// diagSocket is struct inet_diag_msg.
type diagSocket struct {
	Family uint8
	_      [3]uint8
	ID     diagID
	_      [4]uint32
	Inode  uint32
}

// ProbeListeners returns an error if this system does not tell which socket listens on a port.
func ProbeListeners() error {
	if _, err := listListeners(unix.AF_INET, 1); err != nil {
		return fmt.Errorf("the kernel does not list its listeners (%w); run modprobe tcp_diag, and let the node use AF_NETLINK", err)
	}
	return nil
}

// listenersAt returns the inodes of the sockets that may accept a connection to an address.
func listenersAt(to netip.AddrPort) (inodes []uint32, err error) {
	for _, family := range []uint8{unix.AF_INET, unix.AF_INET6} {
		sockets, err := listListeners(family, to.Port())
		if err != nil {
			return nil, fmt.Errorf("%w: listing the machine's listeners: %w", ErrUnsupported, err)
		}
		for _, s := range sockets {
			if s.mayAccept(to) {
				inodes = append(inodes, s.Inode)
			}
		}
	}
	return inodes, nil
}

// listenersOn returns the ports of the sockets that may accept a connection to one of the addresses, by inode.
func listenersOn(addresses []netip.Addr) (map[uint32]int, error) {
	ports := map[uint32]int{}
	for _, family := range []uint8{unix.AF_INET, unix.AF_INET6} {
		sockets, err := listListeners(family, 0)
		if err != nil {
			return nil, fmt.Errorf("%w: listing the machine's listeners: %w", ErrUnsupported, err)
		}
		for _, s := range sockets {
			port := binary.BigEndian.Uint16(s.ID.Port[:])
			if slices.ContainsFunc(addresses, func(a netip.Addr) bool { return s.mayAccept(netip.AddrPortFrom(a, port)) }) {
				ports[s.Inode] = int(port)
			}
		}
	}
	return ports, nil
}

// mayAccept reports whether a listener may get the connections to an address. It assumes that one on all IPv6
// addresses takes IPv4 too.
func (s *diagSocket) mayAccept(to netip.AddrPort) bool {
	if binary.BigEndian.Uint16(s.ID.Port[:]) != to.Port() {
		return false
	}
	bound := netip.AddrFrom16(s.ID.Address).Unmap()
	if s.Family == unix.AF_INET {
		bound = netip.AddrFrom4([4]byte(s.ID.Address[:]))
	}
	if bound.IsUnspecified() {
		return bound.Is6() || to.Addr().Is4()
	}
	return bound == to.Addr()
}

// listListeners returns the TCP listeners of an address family on a port, or on any if that is 0.
func listListeners(family uint8, port uint16) (sockets []diagSocket, err error) {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC, unix.NETLINK_SOCK_DIAG)
	if err != nil {
		return nil, err
	}
	defer unix.Close(fd)
	r := diagRequest{Family: family, Protocol: unix.IPPROTO_TCP, States: 1 << unix.BPF_TCP_LISTEN}
	r.Header = unix.NlMsghdr{Len: uint32(binary.Size(r)), Type: unix.SOCK_DIAG_BY_FAMILY, Flags: unix.NLM_F_REQUEST | unix.NLM_F_DUMP}
	binary.BigEndian.PutUint16(r.ID.Port[:], port)
	encoded, _ := binary.Append(nil, binary.NativeEndian, r) // its size is fixed
	if _, err := unix.Write(fd, encoded); err != nil {
		return nil, err
	}
	buf := make([]byte, maxDiagReply)
	for done := false; !done; {
		n, err := unix.Read(fd, buf)
		if err != nil {
			return nil, err
		}
		if sockets, done, err = appendListeners(sockets, buf[:n]); err != nil {
			return nil, err
		}
	}
	return sockets, nil
}

// appendListeners decodes one datagram of a dump, and reports whether it was the last.
func appendListeners(sockets []diagSocket, datagram []byte) (_ []diagSocket, done bool, err error) {
	messages, err := syscall.ParseNetlinkMessage(datagram)
	if err != nil {
		return nil, false, err
	}
	for _, m := range messages {
		if m.Header.Type == unix.NLMSG_DONE || m.Header.Type == unix.NLMSG_ERROR {
			var status int32
			_, err = binary.Decode(m.Data, binary.NativeEndian, &status)
			if status < 0 {
				err = syscall.Errno(-status)
			}
			return sockets, true, err
		}
		var s diagSocket
		if _, err := binary.Decode(m.Data, binary.NativeEndian, &s); err != nil {
			return nil, false, err
		}
		sockets = append(sockets, s)
	}
	return sockets, false, nil
}
