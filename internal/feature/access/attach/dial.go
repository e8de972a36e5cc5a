package attach

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"syscall"
	"time"
)

// dialTimeout limits the wait for a server whose backlog is full.
const dialTimeout = time.Minute

var loopbacks = []netip.Addr{netip.AddrFrom4([4]byte{127, 0, 0, 1}), netip.IPv6Loopback()}

// errForeign is also what a dial returns before the command has bound a port that another program uses.
var errForeign = fmt.Errorf("%w; another program of its machine does", ErrNotListening)

// Network describes where a command listens.
type Network struct {
	// Shared means that the command and this process are in the machine's network. Otherwise they have one of their own.
	Shared bool
	// Address, if valid, is that of a further interface in their own network.
	Address netip.Addr
	// Port is the job's port, and Local is the one that stands for it. Both may be 0.
	Port, Local int
}

// dialer connects to the listeners of a command, and to no others.
type dialer struct {
	Network
	owned ownSockets
}

// dial tries loopback with IPv4 and IPv6, and then the command's own address.
func (d *dialer) dial(ctx context.Context, port int) (*net.TCPConn, error) {
	if port == d.Port {
		port = d.Local
	}
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	connect := dialTCP
	if d.Shared {
		connect = d.dialOwn
	}
	refusal := ErrNotListening
	for _, address := range d.addresses() {
		conn, err := connect(ctx, netip.AddrPortFrom(address, uint16(port)))
		if !errors.Is(err, ErrNotListening) {
			return conn, err
		}
		if errors.Is(err, errForeign) {
			refusal = err
		}
	}
	return nil, refusal
}

// dialOwn connects only if every listener that could accept the connection is the command's. It checks again
// afterward, because another program may have taken the port in between.
func (d *dialer) dialOwn(ctx context.Context, to netip.AddrPort) (*net.TCPConn, error) {
	before, err := listenersAt(to)
	switch {
	case err != nil:
		return nil, err
	case len(before) == 0:
		return nil, ErrNotListening
	case slices.ContainsFunc(before, d.owned.lacks):
		return nil, errForeign
	}
	conn, err := dialTCP(ctx, to)
	if err != nil {
		return nil, err
	}
	after, err := listenersAt(to)
	isForeign := func(inode uint32) bool { return !slices.Contains(before, inode) && d.owned.lacks(inode) }
	if err == nil && slices.ContainsFunc(after, isForeign) {
		err = errForeign
	}
	if err != nil {
		conn.Close()
		return nil, err
	}
	return conn, nil
}

// noListener holds the errors of a closed port, and of a system without IPv6.
var noListener = []syscall.Errno{syscall.ECONNREFUSED, syscall.EADDRNOTAVAIL, syscall.ENETUNREACH, syscall.EAFNOSUPPORT}

func dialTCP(ctx context.Context, to netip.AddrPort) (*net.TCPConn, error) {
	conn, err := new(net.Dialer).DialTCP(ctx, "tcp", netip.AddrPort{}, to)
	if errno, ok := errors.AsType[syscall.Errno](err); ok && slices.Contains(noListener, errno) {
		return nil, ErrNotListening
	}
	return conn, err
}
