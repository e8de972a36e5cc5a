package simnet

import (
	"net"
	"os"
	"syscall"
	"time"

	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
)

// conn is one end of a connection.
type conn struct {
	in, out       *pipe
	local, remote ma.Multiaddr
}

// newPair returns both ends of a connection that host from dialed to host to.
func newPair(n *Net, from, to int, local, remote ma.Multiaddr) (dialer, acceptor *conn) {
	there, back := newPipe(n, from, to), newPipe(n, to, from)
	return &conn{in: back, out: there, local: local, remote: remote},
		&conn{in: there, out: back, local: remote, remote: local}
}

func (c *conn) Read(b []byte) (int, error) { return c.in.read(b) }

func (c *conn) Write(b []byte) (int, error) {
	if c.in.hasEnded() {
		return 0, os.NewSyscallError("write", syscall.EPIPE)
	}
	return c.out.write(b)
}

// Close ends both directions without blocking. The other end sees EOF after all written data, once
// the link allows it.
func (c *conn) Close() error {
	c.in.closeRead()
	c.out.closeWrite()
	return nil
}

func (c *conn) SetDeadline(t time.Time) error {
	c.in.setReadDeadline(t)
	c.out.setWriteDeadline(t)
	return nil
}

func (c *conn) SetReadDeadline(t time.Time) error {
	c.in.setReadDeadline(t)
	return nil
}

func (c *conn) SetWriteDeadline(t time.Time) error {
	c.out.setWriteDeadline(t)
	return nil
}

func (c *conn) LocalAddr() net.Addr           { return netAddr(c.local) }
func (c *conn) RemoteAddr() net.Addr          { return netAddr(c.remote) }
func (c *conn) LocalMultiaddr() ma.Multiaddr  { return c.local }
func (c *conn) RemoteMultiaddr() ma.Multiaddr { return c.remote }

// netAddr converts an address that this package created.
func netAddr(a ma.Multiaddr) net.Addr {
	addr, err := manet.ToNetAddr(a)
	if err != nil {
		panic("simnet: invalid internal address: " + err.Error())
	}
	return addr
}

var _ manet.Conn = (*conn)(nil)
