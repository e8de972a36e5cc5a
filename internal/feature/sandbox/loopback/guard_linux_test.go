package loopback

import (
	"errors"
	"net/netip"
	"testing"

	"golang.org/x/sys/unix"
)

var anyPort = netip.MustParseAddrPort("127.0.0.1:0")

// newSocket returns a socket that may share its port, so that only the guard keeps it from doing so.
func newSocket(t *testing.T, family int) int {
	t.Helper()
	fd, err := unix.Socket(family, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	want(t, err, nil)
	t.Cleanup(func() { unix.Close(fd) })
	want(t, unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEPORT, 1), nil)
	return fd
}

func want(t *testing.T, got, wanted error) {
	t.Helper()
	if !errors.Is(got, wanted) {
		t.Fatalf("got the error %v, want %v", got, wanted)
	}
}

// listenOutside starts a listener that is not the command's.
func listenOutside(t *testing.T, at netip.AddrPort) netip.AddrPort {
	fd := newSocket(t, unix.AF_INET)
	want(t, unix.Bind(fd, sockaddr(at)), nil)
	want(t, unix.Listen(fd, 8), nil)
	return localAddress(fd)
}

func TestOtherPortsAreRefused(t *testing.T) {
	g, at := NewGuard(0), listenOutside(t, anyPort)
	fd := newSocket(t, unix.AF_INET)
	want(t, g.Bind(fd, at), ErrRefused)
	want(t, g.Listen(fd, 8), ErrRefused)
	want(t, g.Connect(fd, at), ErrRefused)
}

func TestOwnPortLeadsOnlyToOwnListeners(t *testing.T) {
	g, server := NewGuard(0), newSocket(t, unix.AF_INET)
	want(t, g.Bind(server, anyPort), nil)
	at := localAddress(server)
	mapped := netip.AddrPortFrom(netip.AddrFrom16(at.Addr().As16()), at.Port())
	wantConnect := func(wanted error) {
		t.Helper()
		want(t, g.Connect(newSocket(t, unix.AF_INET), at), wanted)
		want(t, g.Connect(newSocket(t, unix.AF_INET6), mapped), wanted)
		want(t, g.Connect(newSocket(t, unix.AF_INET), netip.AddrPortFrom(netip.IPv4Unspecified(), at.Port())), wanted)
	}
	wantConnect(unix.ECONNREFUSED)
	want(t, g.Listen(server, 8), nil)
	wantConnect(nil)
	want(t, g.checkTarget(netip.AddrPortFrom(netip.MustParseAddr("192.0.2.1"), at.Port())), ErrRefused)

	second := newSocket(t, unix.AF_INET)
	want(t, g.Bind(second, at), nil)
	want(t, g.Listen(second, 8), nil)
	wantConnect(nil)

	listenOutside(t, at)
	wantConnect(ErrRefused)
}

func TestTakenPortIsNotShared(t *testing.T) {
	at := listenOutside(t, anyPort)
	g, fd := NewGuard(int(at.Port())), newSocket(t, unix.AF_INET)
	want(t, g.Connect(fd, at), ErrRefused)
	want(t, g.Bind(fd, at), nil)
	want(t, g.Listen(fd, 8), unix.EADDRINUSE)
}

func TestParseAddressNeedsAWholeAddress(t *testing.T) {
	for family, size := range map[byte]int{unix.AF_INET: unix.SizeofSockaddrInet4, unix.AF_INET6: unix.SizeofSockaddrInet6} {
		raw := append([]byte{family}, make([]byte, size)...)
		for n := range len(raw) {
			if _, ok := ParseAddress(raw[:n]); ok != (n == size) {
				t.Errorf("%d bytes of the family %d: got %t", n, family, ok)
			}
		}
	}
}
