package sockdiag

import (
	"encoding/binary"
	"net/netip"
	"syscall"

	"golang.org/x/sys/unix"
)

// maxDiagReply is the most that the kernel puts into one datagram of a dump.
const maxDiagReply = 32 << 10

// diagID is struct inet_diag_sockid.
type diagID struct {
	Port, PeerPort       [2]byte
	Address, PeerAddress [16]byte
	_                    uint32
	Cookie               [2]uint32 // the low half comes first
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

// Listener is a listening socket.
type Listener struct {
	Address netip.AddrPort // an IPv4 address is never mapped to IPv6
	Inode   uint32
	Cookie  uint64 // its SO_COOKIE, which no other socket ever gets
}

// Listeners returns the listeners on a port, or on any if that is 0.
func Listeners(port uint16) (listeners []Listener, err error) {
	for _, family := range []uint8{unix.AF_INET, unix.AF_INET6} {
		sockets, err := listListeners(family, port)
		if err != nil {
			return nil, err
		}
		for _, s := range sockets {
			listeners = append(listeners, s.listener())
		}
	}
	return listeners, nil
}

func (s *diagSocket) listener() Listener {
	bound := netip.AddrFrom16(s.ID.Address).Unmap()
	if s.Family == unix.AF_INET {
		bound = netip.AddrFrom4([4]byte(s.ID.Address[:]))
	}
	return Listener{
		Address: netip.AddrPortFrom(bound, binary.BigEndian.Uint16(s.ID.Port[:])),
		Inode:   s.Inode,
		Cookie:  uint64(s.ID.Cookie[1])<<32 | uint64(s.ID.Cookie[0]),
	}
}

// MayAccept reports whether the listener may get the connections to an address. It assumes that one on all IPv6
// addresses takes IPv4 too.
func (l Listener) MayAccept(to netip.AddrPort) bool {
	if l.Address.Port() != to.Port() {
		return false
	}
	bound := l.Address.Addr()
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
