package pipes

import (
	"bytes"
	"context"
	"io"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"
)

// localWindow is the buffer size of a pipe within one node, which matches the window of a stream
// between nodes. Without a buffer, as in net.Pipe, a program that sends before its peer receives
// would hang only when the two happen to share a node.
const localWindow = 256 << 10

// localEnd is one end of a pipe within one node.
type localEnd struct{ in, out *buffer }

func localPipe() (near, far localEnd) {
	forward, back := newBuffer(), newBuffer()
	return localEnd{back, forward}, localEnd{forward, back}
}

func (e localEnd) Read(p []byte) (int, error)  { return e.in.read(p) }
func (e localEnd) Write(p []byte) (int, error) { return e.out.write(p) }

// Close closes both directions. Buffered data can still be read.
func (e localEnd) Close() error {
	e.in.close()
	e.out.close()
	return nil
}

// localStream is a Stream from a node to itself. After Abort, its ends read io.EOF.
type localStream struct {
	localEnd
	self peer.ID
	stop func() bool // stops watching the node
}

func (e *Endpoint) dialSelf() (Stream, error) {
	if err := e.group.Err(); err != nil {
		return nil, err
	}
	near, far := localPipe()
	stop := context.AfterFunc(e.group.Context(), func() { _ = near.Close() })
	e.group.Go(func() { e.handle(localStream{far, e.cluster.ID(), stop}) })
	return localStream{near, e.cluster.ID(), stop}, nil
}

func (s localStream) Peer() peer.ID { return s.self }

func (s localStream) CloseWrite() error {
	s.out.close()
	return nil
}

func (s localStream) Close() error {
	s.stop()
	return s.localEnd.Close()
}

func (s localStream) Abort() { _ = s.Close() }

// buffer is one direction of a local pipe.
type buffer struct {
	mu      sync.Mutex
	changed sync.Cond
	unread  bytes.Buffer
	closed  bool
}

func newBuffer() *buffer {
	b := &buffer{}
	b.changed.L = &b.mu
	return b
}

func (b *buffer) read(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for b.unread.Len() == 0 && !b.closed {
		b.changed.Wait()
	}
	b.changed.Broadcast()
	return b.unread.Read(p)
}

func (b *buffer) write(p []byte) (n int, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for n < len(p) {
		for b.unread.Len() == localWindow && !b.closed {
			b.changed.Wait()
		}
		if b.closed {
			return n, io.ErrClosedPipe
		}
		fits := min(len(p)-n, localWindow-b.unread.Len())
		b.unread.Write(p[n : n+fits])
		n += fits
		b.changed.Broadcast()
	}
	return n, nil
}

func (b *buffer) close() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.closed = true
	b.changed.Broadcast()
}
