package node

import (
	"bytes"
	"io"
	"sync"
)

// localWindow is how many bytes may wait unread in a pipe within one node: as many as in a
// stream to another one. With none, as in net.Pipe, a program that sends before the other
// receives would hang only where the two happen to share a node.
const localWindow = 256 << 10

// localEnd is an end of a pipe within one node.
type localEnd struct{ in, out *lane }

func localPipe() (near, far localEnd) {
	there, back := newLane(), newLane()
	return localEnd{back, there}, localEnd{there, back}
}

func (e localEnd) Read(p []byte) (int, error)  { return e.in.read(p) }
func (e localEnd) Write(p []byte) (int, error) { return e.out.write(p) }

// Close ends both directions. What was written can still be read.
func (e localEnd) Close() error {
	e.in.close()
	e.out.close()
	return nil
}

// lane is one direction of such a pipe.
type lane struct {
	mu      sync.Mutex
	changed sync.Cond
	unread  bytes.Buffer
	closed  bool
}

func newLane() *lane {
	l := &lane{}
	l.changed.L = &l.mu
	return l
}

func (l *lane) read(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.unread.Len() == 0 && !l.closed {
		l.changed.Wait()
	}
	l.changed.Broadcast()
	return l.unread.Read(p)
}

func (l *lane) write(p []byte) (n int, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for n < len(p) {
		for l.unread.Len() == localWindow && !l.closed {
			l.changed.Wait()
		}
		if l.closed {
			return n, io.ErrClosedPipe
		}
		fits := min(len(p)-n, localWindow-l.unread.Len())
		l.unread.Write(p[n : n+fits])
		n += fits
		l.changed.Broadcast()
	}
	return n, nil
}

func (l *lane) close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closed = true
	l.changed.Broadcast()
}
