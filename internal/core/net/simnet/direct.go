package simnet

import (
	"errors"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	ma "github.com/multiformats/go-multiaddr"
)

// direct is the dialer's end of a connection over a link without faults or delays. It uses the
// socket directly, because the queues and their goroutines are expensive in a large mesh. The first
// fault on the link inserts the queues permanently.
type direct struct {
	net           *Net
	from, to      int
	socket        net.Conn
	local, remote ma.Multiaddr

	queued    atomic.Pointer[conn] // the queues in front of the socket, or nil
	diverting atomic.Bool          // the queues are being inserted
	reading   sync.Mutex           // reading and writing are held during socket calls
	writing   sync.Mutex

	mu                          sync.Mutex
	readDeadline, writeDeadline time.Time
	closed                      bool
}

func (d *direct) Read(b []byte) (int, error) {
	for {
		if c := d.queued.Load(); c != nil {
			return c.Read(b)
		}
		n, err := d.callSocket(&d.reading, d.socket.Read, b)
		if n > 0 || !d.interrupted(err) {
			return n, err
		}
	}
}

func (d *direct) Write(b []byte) (int, error) {
	sent := 0
	for {
		if c := d.queued.Load(); c != nil {
			n, err := c.Write(b[sent:])
			return sent + n, err
		}
		n, err := d.callSocket(&d.writing, d.socket.Write, b[sent:])
		sent += n
		if !d.interrupted(err) {
			return sent, err
		}
	}
}

// errDiverted means that the queues were inserted in the meantime.
var errDiverted = errors.New("diverted")

// callSocket calls the socket unless the queues have been inserted.
func (d *direct) callSocket(turn *sync.Mutex, call func([]byte) (int, error), b []byte) (int, error) {
	turn.Lock()
	defer turn.Unlock()
	if d.queued.Load() != nil {
		return 0, errDiverted
	}
	return call(b)
}

// interrupted reports whether divert ended a socket call.
func (d *direct) interrupted(err error) bool {
	return errors.Is(err, errDiverted) || errors.Is(err, os.ErrDeadlineExceeded) && d.diverting.Load()
}

// divert inserts the queues in front of the socket. Data that is already written counts as sent
// before the fault.
func (d *direct) divert() {
	d.mu.Lock()
	if d.closed || d.diverting.Swap(true) {
		d.mu.Unlock()
		return
	}
	_ = d.socket.SetDeadline(time.Unix(1, 0)) // interrupt blocked calls
	d.mu.Unlock()
	d.reading.Lock()
	defer d.reading.Unlock()
	d.writing.Lock()
	defer d.writing.Unlock()

	d.mu.Lock()
	defer d.mu.Unlock()
	_ = d.socket.SetDeadline(time.Time{})
	mine, far := newPair(d.net, d.from, d.to, d.local, d.remote)
	mine.in.setReadDeadline(d.readDeadline)
	mine.out.setWriteDeadline(d.writeDeadline)
	if d.closed || d.net.bridge(far, d.socket) != nil {
		_ = d.socket.Close()
		_ = mine.Close()
	}
	d.queued.Store(mine)
}

func (d *direct) Close() error {
	d.net.forget(d)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.closed = true
	if c := d.queued.Load(); c != nil {
		return c.Close()
	}
	if err := d.socket.Close(); err != nil && !errors.Is(err, net.ErrClosed) {
		return err
	}
	return nil
}

func (d *direct) SetDeadline(t time.Time) error {
	return errors.Join(d.SetReadDeadline(t), d.SetWriteDeadline(t))
}

func (d *direct) SetReadDeadline(t time.Time) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.readDeadline = t
	if c := d.queued.Load(); c != nil {
		return c.SetReadDeadline(t)
	}
	if d.diverting.Load() {
		return nil // divert passes the deadline to the queues
	}
	return d.socket.SetReadDeadline(t)
}

func (d *direct) SetWriteDeadline(t time.Time) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.writeDeadline = t
	if c := d.queued.Load(); c != nil {
		return c.SetWriteDeadline(t)
	}
	if d.diverting.Load() {
		return nil
	}
	return d.socket.SetWriteDeadline(t)
}

func (d *direct) LocalAddr() net.Addr           { return d.socket.LocalAddr() }
func (d *direct) RemoteAddr() net.Addr          { return d.socket.RemoteAddr() }
func (d *direct) LocalMultiaddr() ma.Multiaddr  { return d.local }
func (d *direct) RemoteMultiaddr() ma.Multiaddr { return d.remote }

// newDirect returns a direct connection, or nil if the link has faults or delays.
func (n *Net) newDirect(from, to int, socket net.Conn, local, remote ma.Multiaddr) *direct {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.closed || !n.table().isPlain(from, to) {
		return nil
	}
	d := &direct{net: n, from: from, to: to, socket: socket, local: local, remote: remote}
	n.directs[d] = struct{}{}
	return d
}

func (n *Net) forget(d *direct) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.directs, d)
}
