package simnet

import (
	"context"
	"fmt"
	"net"
	"os"
	"strconv"
	"syscall"

	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/meshnode/meshnode/internal/base/lifetime"
)

// Host is one machine on a network.
type Host struct {
	net *Net
	num int
}

// MaxHosts bounds the hosts of one network, whose addresses are in 10.1.0.0/16.
const MaxHosts = 1 << 16

const (
	// backlog bounds the connections that wait to be accepted.
	backlog = 256
	// firstPort is where the search for a free port begins.
	firstPort, lastPort = 32768, 65535
)

// Host returns host i, where 0 <= i < MaxHosts. An unused host costs nothing.
func (n *Net) Host(i int) *Host { return &Host{net: n, num: i} }

// Listen returns a multiaddr with port 0 on which the host can listen.
func (h *Host) Listen() string {
	if h.net.cfg.Sockets {
		return "/ip4/127.0.0.1/tcp/0"
	}
	return fmt.Sprintf("/ip4/%s/tcp/0", h.ip())
}

func (h *Host) ip() string { return fmt.Sprintf("10.1.%d.%d", h.num>>8&255, h.num&255) }

// listen opens a listener.
func (h *Host) listen(addr ma.Multiaddr) (manet.Listener, error) {
	if h.net.cfg.Sockets {
		return h.listenSocket(addr)
	}
	ip, port, err := split(addr)
	if err != nil {
		return nil, err
	}
	if ip != h.ip() {
		return nil, &net.OpError{Op: "listen", Net: "tcp", Err: os.NewSyscallError("bind", syscall.EADDRNOTAVAIL)}
	}
	n := h.net
	n.mu.Lock()
	defer n.mu.Unlock()
	if port == 0 {
		port = n.freePort(h.num, ip)
	}
	key := net.JoinHostPort(ip, strconv.Itoa(port))
	if n.listeners[key] != nil {
		return nil, &net.OpError{Op: "listen", Net: "tcp", Err: os.NewSyscallError("bind", syscall.EADDRINUSE)}
	}
	l := &listener{net: n, host: h.num, key: key, addr: tcpAddr(ip, port), conns: make(chan *conn, backlog), closed: make(chan struct{})}
	n.listeners[key] = l
	return l, nil
}

// freePort returns an unused port of the host. It cycles through the range, so that a released port
// is not reused soon. The caller holds n.mu.
func (n *Net) freePort(host int, ip string) int {
	for {
		port := max(firstPort, n.ports[host]+1)
		if port > lastPort {
			port = firstPort
		}
		n.ports[host] = port
		if n.listeners[net.JoinHostPort(ip, strconv.Itoa(port))] == nil {
			return port
		}
	}
}

// dial connects to addr. While either direction is cut, it blocks until ctx is done.
func (h *Host) dial(ctx context.Context, addr ma.Multiaddr) (manet.Conn, error) {
	if h.net.cfg.Sockets {
		return h.dialSocket(ctx, addr)
	}
	ip, port, err := split(addr)
	if err != nil {
		return nil, err
	}
	key := net.JoinHostPort(ip, strconv.Itoa(port))
	to := hostOf(ip)
	if err := h.awaitRoundTrip(ctx, to); err != nil {
		return nil, err
	}
	h.net.mu.Lock()
	l := h.net.listeners[key]
	local := tcpAddr(h.ip(), h.net.freePort(h.num, h.ip()))
	h.net.mu.Unlock()
	if l == nil {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)}
	}
	mine, theirs := newPair(h.net, h.num, to, local, tcpAddr(ip, port))
	select {
	case l.conns <- theirs:
	case <-l.closed:
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)}
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	select {
	case <-l.closed: // Close may already have drained the backlog
		_ = theirs.Close()
	default:
	}
	return mine, nil
}

// awaitRoundTrip waits until the link is open, and then for one round trip.
func (h *Host) awaitRoundTrip(ctx context.Context, to int) error {
	for {
		changed, cut := h.net.changedUnless(func(l *links) bool { return l.canDial(h.num, to) })
		if !cut {
			break
		}
		if !lifetime.Await(ctx, changed) {
			return ctx.Err()
		}
	}
	t := h.net.table()
	if !lifetime.Sleep(ctx, t.link(h.num, to).Latency+t.link(to, h.num).Latency) {
		return ctx.Err()
	}
	return nil
}

// hostOf returns the host that has a simulated IP address, or outside for other addresses.
func hostOf(ip string) int {
	v4 := net.ParseIP(ip).To4()
	if v4 == nil || v4[0] != 10 || v4[1] != 1 {
		return outside
	}
	return int(v4[2])<<8 | int(v4[3])
}

// split returns the IP address and port of /ip4/A/tcp/P.
func split(addr ma.Multiaddr) (ip string, port int, err error) {
	if ip, err = addr.ValueForProtocol(ma.P_IP4); err != nil {
		return "", 0, fmt.Errorf("address %s: a simulated network has /ip4/A/tcp/P only: %w", addr, err)
	}
	text, err := addr.ValueForProtocol(ma.P_TCP)
	if err == nil {
		port, err = strconv.Atoi(text)
	}
	if err != nil {
		return "", 0, fmt.Errorf("address %s: a simulated network has /ip4/A/tcp/P only: %w", addr, err)
	}
	return ip, port, nil
}

func tcpAddr(ip string, port int) ma.Multiaddr {
	return ma.StringCast(fmt.Sprintf("/ip4/%s/tcp/%d", ip, port))
}
