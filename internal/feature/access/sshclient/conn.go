package sshclient

import (
	"cmp"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// WithDeadlines returns a net.Conn for a channel, which it takes over. The result also has the method
// CloseWrite.
func WithDeadlines(c *Channel) net.Conn {
	near, far := newDuplex()
	go Join(far, c) // exits when both directions have ended
	return near
}

// Pipe returns the ends of a connection in memory. They have the method CloseWrite, and Reset works for them.
func Pipe() (near, far net.Conn) { return newDuplex() }

// duplex is one end of a pipe in memory. It has a net.Pipe for each direction, since one cannot be half closed.
type duplex struct {
	unaddressed
	in, out  net.Conn
	done     chan struct{} // of the pipe; closed when either end is
	markDone func()

	inCut, outCut *atomic.Bool // the direction's writer was reset
}

func newDuplex() (near, far *duplex) {
	done := make(chan struct{})
	markDone := sync.OnceFunc(func() { close(done) })
	nearIn, farOut := net.Pipe()
	nearOut, farIn := net.Pipe()
	var nearCut, farCut atomic.Bool
	near = &duplex{in: nearIn, out: nearOut, inCut: &farCut, outCut: &nearCut, done: done, markDone: markDone}
	far = &duplex{in: farIn, out: farOut, inCut: &nearCut, outCut: &farCut, done: done, markDone: markDone}
	return near, far
}

func (d *duplex) Read(p []byte) (int, error) {
	n, err := d.in.Read(p)
	if errors.Is(err, io.EOF) && d.inCut.Load() {
		err = ErrCut
	}
	return n, err
}

func (d *duplex) Write(p []byte) (int, error) { return d.out.Write(p) }
func (d *duplex) CloseWrite() error           { return d.out.Close() }

// Done tells Join that the pipe is closed.
func (d *duplex) Done() <-chan struct{} { return d.done }

func (d *duplex) Close() error {
	d.markDone()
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
