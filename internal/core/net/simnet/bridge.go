package simnet

import (
	"errors"
	"net"
)

// Read buffer sizes. A mesh has thousands of idle connections, so only busy ones get the large
// buffer.
const (
	smallRead = 2 << 10
	largeRead = 64 << 10
)

// bridge copies bytes between the far end of a simulated connection and a socket.
type bridge struct {
	far    *conn
	socket net.Conn
}

// bridge starts two copying goroutines, which Close waits for. They exit when either side closes.
func (n *Net) bridge(far *conn, socket net.Conn) error {
	b := &bridge{far: far, socket: socket}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.closed {
		return errors.New("dialing: the network was closed")
	}
	n.bridges[b] = struct{}{}
	ended := make(chan struct{})
	n.wg.Go(func() {
		defer close(ended)
		b.outward()
	})
	n.wg.Go(func() {
		b.inward()
		<-ended
		n.mu.Lock()
		defer n.mu.Unlock()
		delete(n.bridges, b)
	})
	return nil
}

// outward copies what the local node wrote. It closes the socket at EOF, which a stopped link
// delays.
func (b *bridge) outward() {
	defer b.socket.Close()
	copyUntil(b.far.Read, b.socket.Write)
}

// inward copies what the remote node wrote, followed by EOF.
func (b *bridge) inward() {
	copyUntil(b.socket.Read, b.far.out.write)
	b.far.out.closeWrite()
}

// copyUntil copies until either side fails.
func copyUntil(read, write func([]byte) (int, error)) {
	buf := make([]byte, smallRead)
	for {
		n, err := read(buf)
		if n > 0 {
			if _, err := write(buf[:n]); err != nil {
				return
			}
		}
		switch {
		case err != nil:
			return
		case n == len(buf) && n < largeRead:
			buf = make([]byte, largeRead)
		case n < smallRead && len(buf) > smallRead:
			buf = make([]byte, smallRead)
		}
	}
}

// Close ends both directions, regardless of the link's state.
func (b *bridge) Close() error {
	b.far.in.closeRead()
	b.far.out.closeWrite()
	if err := b.socket.Close(); err != nil && !errors.Is(err, net.ErrClosed) {
		return err
	}
	return nil
}
