package simnet

import (
	"errors"
	"net"
)

// Sizes of what is read at once: an idle connection, of which a mesh has
// thousands, has a small buffer; a busy one a large one.
const (
	smallRead = 2 << 10
	largeRead = 64 << 10
)

// bridge carries the bytes between the far end of a connection of this network
// and a socket.
type bridge struct {
	far    *conn
	socket net.Conn
}

// bridge starts carrying, in two goroutines that Close waits for. They end with
// either side.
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

// outward carries what this side's node wrote. The end of it, which a stopped
// link holds, closes the socket.
func (b *bridge) outward() {
	defer b.socket.Close()
	copyUntil(b.far.Read, b.socket.Write)
}

// inward carries what the other side's node wrote, and then its end.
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

// Close ends both directions without regard to the link.
func (b *bridge) Close() error {
	b.far.in.closeRead()
	b.far.out.closeWrite()
	if err := b.socket.Close(); err != nil && !errors.Is(err, net.ErrClosed) {
		return err
	}
	return nil
}
