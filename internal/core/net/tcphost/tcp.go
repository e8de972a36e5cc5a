package tcphost

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/transport"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
)

const (
	// connectTimeout bounds the TCP connect, which takes milliseconds on a LAN and half a second
	// across the world.
	connectTimeout = 5 * time.Second
	// ackTimeout is how long sent data may stay unacknowledged before the connection is closed. TCP
	// doubles the pause between retransmissions, so after a longer outage a new connection is faster.
	ackTimeout = 15 * time.Second
	// stallAfter is how long a handshake that has begun must last to count as stalled.
	stallAfter = 8 * time.Second
)

// Sockets opens TCP sockets. Its results must be a *net.TCPListener and a *net.TCPConn.
type Sockets interface {
	Listen(family, addr string) (net.Listener, error)
	DialContext(ctx context.Context, family, addr string) (net.Conn, error)
}

type plainSockets struct{ net.Dialer }

func (*plainSockets) Listen(family, addr string) (net.Listener, error) {
	return net.Listen(family, addr)
}

// TCPConfig configures the TCP transport.
type TCPConfig struct {
	Sockets  Sockets // default: exclusive listeners, and dials from any port
	Fallback Proxy   // default: no proxy
}

// TCP returns the constructor of the TCP transport. Unlike libp2p's, it falls back to a proxy, reports
// stalled handshakes, and leaves keepalives to the muxer.
func TCP(cfg TCPConfig) Transport {
	if cfg.Sockets == nil {
		cfg.Sockets = &plainSockets{}
	}
	return func(u transport.Upgrader, r network.ResourceManager) (transport.Transport, error) {
		return &tcpTransport{TCPConfig: cfg, upgrader: u, resources: r}, nil
	}
}

type tcpTransport struct {
	TCPConfig
	upgrader  transport.Upgrader
	resources network.ResourceManager
}

func (t *tcpTransport) Protocols() []int { return []int{ma.P_TCP} }

// Proxy reports whether this transport runs over libp2p's streams, as a relay's does.
func (t *tcpTransport) Proxy() bool { return false }

func (t *tcpTransport) String() string { return "TCP" }

func (t *tcpTransport) CanDial(addr ma.Multiaddr) bool {
	if len(addr) != 2 || addr[1].Code() != ma.P_TCP {
		return false
	}
	return addr[0].Code() == ma.P_IP4 || addr[0].Code() == ma.P_IP6
}

func (t *tcpTransport) Listen(addr ma.Multiaddr) (transport.Listener, error) {
	family, hostPort, err := manet.DialArgs(addr)
	if err != nil {
		return nil, err
	}
	l, err := t.Sockets.Listen(family, hostPort)
	if err != nil {
		return nil, err
	}
	wrapped, err := manet.WrapNetListener(tunedListener{l})
	if err != nil {
		_ = l.Close()
		return nil, err
	}
	return t.upgrader.UpgradeGatedMaListener(t, t.upgrader.GateMaListener(wrapped)), nil
}

func (t *tcpTransport) Dial(ctx context.Context, addr ma.Multiaddr, p peer.ID) (transport.CapableConn, error) {
	scope, err := t.resources.OpenConnection(network.DirOutbound, true, addr)
	if err != nil {
		return nil, err
	}
	conn, err := t.dial(ctx, addr, p, scope)
	if err != nil {
		scope.Done()
		return nil, err
	}
	return conn, nil
}

func (t *tcpTransport) dial(ctx context.Context, addr ma.Multiaddr, p peer.ID, scope network.ConnManagementScope) (transport.CapableConn, error) {
	if err := scope.SetPeer(p); err != nil {
		return nil, err
	}
	raw, err := t.connect(ctx, addr)
	if err != nil {
		return nil, err
	}
	direction := network.DirOutbound
	if punching, isClient, _ := network.GetSimultaneousConnect(ctx); punching && !isClient {
		direction = network.DirInbound // both sides dialed, and one must be the server of the handshake
	}
	began := time.Now()
	conn, err := t.upgrader.Upgrade(ctx, t, raw, direction, p, scope) // closes raw when it fails
	if err != nil && raw.answered.Load() && time.Since(began) >= stallAfter {
		return nil, &StallError{err}
	}
	return conn, err
}

// connect opens a connection to addr. A hole can be punched only by a direct dial.
func (t *tcpTransport) connect(ctx context.Context, addr ma.Multiaddr) (*dialedConn, error) {
	family, hostPort, err := manet.DialArgs(addr)
	if err != nil {
		return nil, err
	}
	direct := func(ctx context.Context) (*dialedConn, error) {
		ctx, cancel := context.WithTimeout(ctx, connectTimeout)
		defer cancel()
		c, err := t.Sockets.DialContext(ctx, family, hostPort)
		if err != nil {
			return nil, err
		}
		tune(c)
		return newDialedConn(c, addr, "")
	}
	if punching, _, _ := network.GetSimultaneousConnect(ctx); punching {
		return direct(ctx)
	}
	return t.Fallback.race(ctx, hostPort, addr, direct)
}

// StallError reports that a peer answered the first messages of a handshake and then fell silent.
// Those are small, and the TLS messages that follow fill whole packets, so the usual cause is a path
// that drops packets above some size.
type StallError struct{ Err error }

func (e *StallError) Error() string {
	return fmt.Sprintf("the handshake began and then stalled: %v", e.Err)
}

func (e *StallError) Unwrap() error { return e.Err }

// tunedListener tunes the connections that it accepts.
type tunedListener struct{ net.Listener }

func (l tunedListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	tune(c)
	return c, nil
}

// tune sets the options of a TCP connection. It ignores errors, because the connection works without
// them.
func tune(c net.Conn) {
	socket := c.(*net.TCPConn)
	_ = socket.SetLinger(0)        // close with a reset, so that no port stays in TIME_WAIT
	_ = socket.SetKeepAlive(false) // the muxer has keepalives of its own
	setAckTimeout(socket, ackTimeout)
	if remote, ok := c.RemoteAddr().(*net.TCPAddr); ok && !remote.IP.IsLoopback() {
		preferBBR(socket) // on loopback, its pacing would only cost CPU time
	}
}

// dialedConn is an outbound connection. Its remote address is the peer's, even through a proxy.
type dialedConn struct {
	net.Conn
	local, remote ma.Multiaddr
	proxy         string      // HOST:PORT, or "" for a direct connection
	answered      atomic.Bool // the peer has sent something
}

// newDialedConn closes c if it fails.
func newDialedConn(c net.Conn, remote ma.Multiaddr, proxy string) (*dialedConn, error) {
	local, err := manet.FromNetAddr(c.LocalAddr())
	if err != nil {
		_ = c.Close()
		return nil, err
	}
	return &dialedConn{Conn: c, local: local, remote: remote, proxy: proxy}, nil
}

func (c *dialedConn) LocalMultiaddr() ma.Multiaddr  { return c.local }
func (c *dialedConn) RemoteMultiaddr() ma.Multiaddr { return c.remote }

func (c *dialedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 {
		c.answered.Store(true)
	}
	return n, err
}

// SyscallConn implements syscall.Conn, if the connection is a plain socket.
func (c *dialedConn) SyscallConn() (syscall.RawConn, error) {
	if socket, ok := c.Conn.(syscall.Conn); ok {
		return socket.SyscallConn()
	}
	return nil, errors.ErrUnsupported
}

// proxyKey is the key of a connection's proxy in network.Stats.Extra.
type proxyKey struct{}

// Stat implements network.ConnStat. libp2p passes the result on to the upgraded connection.
func (c *dialedConn) Stat() network.ConnStats {
	return network.ConnStats{Extra: map[any]any{proxyKey{}: c.proxy}}
}

// ProxyOf returns the HOST:PORT of the proxy through which this host dialed c, or "".
func ProxyOf(c network.Conn) string {
	proxy, _ := c.Stat().Extra[proxyKey{}].(string)
	return proxy
}
