package nat

import (
	"context"
	"net"
	"slices"
	"sync"

	"github.com/libp2p/go-libp2p/core/network"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/meshnode/meshnode/internal/core/net/tcphost"
)

// portDialer opens sockets that can dial from the listening port. Hole punching requires that, and only
// such a dial reveals the external port that the NAT assigns to the listener.
//
// libp2p enables port sharing before it binds, so two programs can listen on one port without an
// error. Here the listener binds exclusively, and only then lets this user's sockets share the
// port. Another listener, which also binds exclusively, still finds the port taken.
type portDialer struct {
	spares *SparePorts

	mu     sync.Mutex
	listen []*net.TCPAddr
}

// NewSockets returns sockets that dial from their listening port or from one of the spare ports.
func NewSockets(spares *SparePorts) tcphost.Sockets { return &portDialer{spares: spares} }

func (p *portDialer) Listen(family, addr string) (net.Listener, error) {
	l, err := net.Listen(family, addr)
	if err != nil {
		return nil, err
	}
	raw, err := l.(*net.TCPListener).SyscallConn()
	if err == nil {
		err = sharePort(raw)
	}
	if err != nil {
		_ = l.Close()
		return nil, err
	}
	p.add(l.Addr().(*net.TCPAddr))
	return l, nil
}

func (p *portDialer) add(a *net.TCPAddr) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.listen = append(p.listen, a)
}

// DialContext dials from the listening port where that helps. It uses an ephemeral port otherwise,
// and when the listening port is unavailable for this pair of addresses.
func (p *portDialer) DialContext(ctx context.Context, family, addr string) (net.Conn, error) {
	if from := p.source(ctx, family, addr); from != nil {
		d := net.Dialer{LocalAddr: from, Control: shareDialed}
		if c, err := d.DialContext(ctx, family, addr); err == nil || !portTaken(err) {
			return c, err
		}
	}
	var d net.Dialer
	return d.DialContext(ctx, family, addr)
}

// freshPortKey is a context key for dials that must use a port for which no NAT has a mapping.
type freshPortKey struct{}

// source returns the local address to dial from, or nil for any. It picks the listening port or a
// spare port for hole punching, and for dials from behind a NAT to a public address. It must not do
// so otherwise: two nodes that dial each other at once from their listening ports would get a
// single connection that both believe they opened.
func (p *portDialer) source(ctx context.Context, family, addr string) *net.TCPAddr {
	if ctx.Value(freshPortKey{}) != nil {
		return nil
	}
	to, err := net.ResolveTCPAddr(family, addr)
	if err != nil || to.IP.IsLoopback() {
		return nil
	}
	punching, _, _ := network.GetSimultaneousConnect(ctx)
	if !punching && (!isPublic(to.IP) || onPublicNetwork()) {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	i := slices.IndexFunc(p.listen, func(a *net.TCPAddr) bool {
		return (a.IP.To4() != nil) == (to.IP.To4() != nil) && !a.IP.IsLoopback()
	})
	if i < 0 {
		return nil
	}
	if port := p.spares.portFor(unmapped(to)); punching && port != 0 {
		return &net.TCPAddr{IP: p.listen[i].IP, Port: port}
	}
	return p.listen[i]
}

func isPublic(ip net.IP) bool {
	a, err := manet.FromIP(ip)
	return err == nil && manet.IsPublicAddr(a)
}

// onPublicNetwork reports whether this machine has a public address itself.
func onPublicNetwork() bool {
	addrs, err := manet.InterfaceMultiaddrs()
	return err != nil || slices.ContainsFunc(addrs, manet.IsPublicAddr)
}
