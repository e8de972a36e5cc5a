package simnet

import (
	"net"
	"sync"

	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
)

// listener is a listening port on the in-memory network.
type listener struct {
	net    *Net
	host   int
	key    string // in net.listeners
	addr   ma.Multiaddr
	conns  chan *conn
	closed chan struct{}
	once   sync.Once
}

func (l *listener) Accept() (manet.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, &net.OpError{Op: "accept", Net: "tcp", Addr: l.Addr(), Err: net.ErrClosed}
	}
}

// Close also closes the connections that have not been accepted.
func (l *listener) Close() error {
	l.once.Do(func() {
		l.net.mu.Lock()
		delete(l.net.listeners, l.key)
		l.net.mu.Unlock()
		close(l.closed)
		for {
			select {
			case c := <-l.conns:
				_ = c.Close()
			default:
				return
			}
		}
	})
	return nil
}

func (l *listener) Addr() net.Addr          { return netAddr(l.addr) }
func (l *listener) Multiaddr() ma.Multiaddr { return l.addr }
