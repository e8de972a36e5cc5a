package sshclient

import (
	"cmp"
	"errors"
	"net"
	"sync"
	"time"
)

// WithDeadlines returns a net.Conn for a channel, which it takes over. The result also has the method
// CloseWrite.
func WithDeadlines(c *Channel) net.Conn {
	near, far := newDuplex()
	go Join(far, c) // exits when both directions have ended
	return near
}

// duplex is one end of a pipe in memory. It has a net.Pipe for each direction, since one cannot be half closed.
type duplex struct {
	unaddressed
	in, out net.Conn
	closed  *closeSignal // of this end
	peer    *closeSignal
}

type closeSignal struct {
	done  chan struct{}
	close func()
}

func newCloseSignal() *closeSignal {
	done := make(chan struct{})
	return &closeSignal{done, sync.OnceFunc(func() { close(done) })}
}

func newDuplex() (near, far *duplex) {
	near, far = &duplex{closed: newCloseSignal()}, &duplex{closed: newCloseSignal()}
	near.peer, far.peer = far.closed, near.closed
	near.in, far.out = net.Pipe()
	near.out, far.in = net.Pipe()
	return near, far
}

func (d *duplex) Read(p []byte) (int, error)  { return d.in.Read(p) }
func (d *duplex) Write(p []byte) (int, error) { return d.out.Write(p) }
func (d *duplex) CloseWrite() error           { return d.out.Close() }

// Done tells Join that the other end is closed.
func (d *duplex) Done() <-chan struct{} { return d.peer.done }

func (d *duplex) Close() error {
	d.closed.close()
	return errors.Join(d.in.Close(), d.out.Close())
}

// A net.Pipe refuses a deadline once either end is closed, when it no longer blocks. Callers such as
// net/http treat that error as a failure of the whole connection, so these methods drop it.

func (d *duplex) SetReadDeadline(t time.Time) error {
	_ = d.in.SetReadDeadline(t)
	return nil
}

func (d *duplex) SetWriteDeadline(t time.Time) error {
	_ = d.out.SetWriteDeadline(t)
	return nil
}

func (d *duplex) SetDeadline(t time.Time) error {
	return cmp.Or(d.SetReadDeadline(t), d.SetWriteDeadline(t))
}
