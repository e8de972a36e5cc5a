package loopback

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/internal/base/sockdiag"
)

// ErrRefused means that a call needs the machine's network.
var ErrRefused = fmt.Errorf("the address is outside the sandbox: %w", unix.EACCES)

// Guard decides the TCP calls of one command.
//
// The command's ports are its job's, and those that the kernel has chosen for it. It cannot name another, but
// may in time get any free ephemeral port. A port stays the command's after its socket is closed, because
// programs such as Jupyter find a free port in one process and listen in another. Any process of the machine may
// take the port in between, so each use checks who listens there.
type Guard struct {
	mu    sync.Mutex
	ports map[uint16][]uint64 // the command's ports, with the cookies of its listeners
}

// NewGuard returns a guard for a command whose job has a port, or 0.
func NewGuard(port int) *Guard {
	g := &Guard{ports: map[uint16][]uint64{}}
	if port != 0 {
		g.ports[uint16(port)] = nil
	}
	return g
}

// Bind binds a socket to one of the command's ports, or to a new one for the port 0.
func (g *Guard) Bind(fd int, at netip.AddrPort) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if at.Port() != 0 && !g.has(at.Port()) {
		return ErrRefused
	}
	if err := unix.Bind(fd, sockaddr(at)); err != nil {
		return err
	}
	if port := localAddress(fd).Port(); port != 0 && !g.has(port) {
		g.ports[port] = nil
	}
	return nil
}

// Listen lets a bound socket accept connections from this machine.
func (g *Guard) Listen(fd, backlog int) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	at := localAddress(fd)
	if !g.has(at.Port()) || !keepOnLoopback(fd) {
		return ErrRefused
	}
	own, foreign, err := g.listeners(at.Port())
	if err != nil {
		return err
	}
	// With SO_REUSEPORT, the kernel would give it a share of another server's connections.
	if slices.ContainsFunc(foreign, func(l sockdiag.Listener) bool { return at.Addr().IsUnspecified() || l.MayAccept(at) }) {
		return unix.EADDRINUSE
	}
	cookie, err := unix.GetsockoptUint64(fd, unix.SOL_SOCKET, unix.SO_COOKIE)
	if err != nil {
		return err
	}
	cookies := []uint64{cookie} // those of closed listeners are dropped
	for _, l := range own {
		cookies = append(cookies, l.Cookie)
	}
	g.ports[at.Port()] = cookies
	return unix.Listen(fd, backlog)
}

// Connect connects a socket to one of the command's listeners. It blocks if the socket does.
func (g *Guard) Connect(fd int, to netip.AddrPort) error {
	switch to.Addr() { // programs connect to the address of a wildcard listener
	case netip.IPv4Unspecified():
		to = netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), to.Port())
	case netip.IPv6Unspecified():
		to = netip.AddrPortFrom(netip.IPv6Loopback(), to.Port())
	}
	if err := g.checkTarget(unmap(to)); err != nil {
		return err
	}
	if !keepOnLoopback(fd) {
		return ErrRefused
	}
	return unix.Connect(fd, sockaddr(to))
}

func (g *Guard) checkTarget(to netip.AddrPort) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !to.Addr().IsLoopback() || !g.has(to.Port()) {
		return ErrRefused
	}
	own, foreign, err := g.listeners(to.Port())
	accepts := func(l sockdiag.Listener) bool { return l.MayAccept(to) }
	switch {
	case err != nil:
		return err
	case slices.ContainsFunc(foreign, accepts):
		return ErrRefused
	case !slices.ContainsFunc(own, accepts):
		return unix.ECONNREFUSED
	}
	return nil
}

func (g *Guard) has(port uint16) bool {
	_, found := g.ports[port]
	return found
}

// listeners returns the command's listeners on a port, and those of other processes.
func (g *Guard) listeners(port uint16) (own, foreign []sockdiag.Listener, err error) {
	all, err := sockdiag.Listeners(port)
	if err != nil {
		return nil, nil, errors.Join(ErrRefused, err)
	}
	for _, l := range all {
		if slices.Contains(g.ports[port], l.Cookie) {
			own = append(own, l)
		} else {
			foreign = append(foreign, l)
		}
	}
	return own, foreign, nil
}

// keepOnLoopback binds a socket to the loopback interface, so that other machines cannot reach it whatever its
// address is. Undoing that takes a capability.
func keepOnLoopback(fd int) bool {
	const loopback = "lo"
	_ = unix.BindToDevice(fd, loopback) // fails if the socket is already bound to an interface
	device, err := unix.GetsockoptString(fd, unix.SOL_SOCKET, unix.SO_BINDTODEVICE)
	return err == nil && device == loopback
}
