package simnet

import (
	"context"
	"errors"
	"net"
	"sync"

	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
)

// listenSocket opens a loopback listener and records its owner, from which a dialer determines the
// link.
func (h *Host) listenSocket(addr ma.Multiaddr) (manet.Listener, error) {
	l, err := manet.Listen(addr)
	if err != nil {
		return nil, err
	}
	own := &socketListener{Listener: l, net: h.net, key: l.Addr().String()}
	h.net.mu.Lock()
	h.net.listeners[own.key] = &listener{host: h.num}
	h.net.mu.Unlock()
	return own, nil
}

// socketListener is a listener whose owner is recorded while it is open. It returns plain
// connections, because the dialer's side applies the faults.
type socketListener struct {
	manet.Listener
	net  *Net
	key  string
	once sync.Once
}

func (l *socketListener) Accept() (manet.Conn, error) {
	c, err := l.Listener.Accept()
	if err == nil {
		resetOnClose(c)
	}
	return c, err
}

func (l *socketListener) Close() error {
	l.once.Do(func() {
		l.net.mu.Lock()
		delete(l.net.listeners, l.key)
		l.net.mu.Unlock()
	})
	return l.Listener.Close()
}

// resetOnClose keeps closed connections from lingering, as libp2p does.
func resetOnClose(c net.Conn) {
	if tcp, ok := c.(interface{ SetLinger(int) error }); ok {
		_ = tcp.SetLinger(0)
	}
}

// dialSocket connects over the loopback interface.
func (h *Host) dialSocket(ctx context.Context, addr ma.Multiaddr) (manet.Conn, error) {
	network, at, err := manet.DialArgs(addr)
	if err != nil {
		return nil, err
	}
	to := outside
	h.net.mu.Lock()
	if l := h.net.listeners[at]; l != nil {
		to = l.host
	}
	h.net.mu.Unlock()
	if err := h.awaitRoundTrip(ctx, to); err != nil {
		return nil, err
	}
	var d net.Dialer
	socket, err := d.DialContext(ctx, network, at)
	if err != nil {
		return nil, err
	}
	resetOnClose(socket)
	local, err := manet.FromNetAddr(socket.LocalAddr())
	if err != nil {
		return nil, errors.Join(err, socket.Close())
	}
	if d := h.net.newDirect(h.num, to, socket, local, addr); d != nil {
		return d, nil
	}
	mine, far := newPair(h.net, h.num, to, local, addr)
	if err := h.net.bridge(far, socket); err != nil {
		return nil, errors.Join(err, socket.Close())
	}
	return mine, nil
}
