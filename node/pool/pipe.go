package pool

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/meshnode/meshnode/internal/base/frame"
	"github.com/meshnode/meshnode/internal/core/pool/calls"
	"github.com/meshnode/meshnode/internal/core/pool/value"
	"github.com/meshnode/meshnode/internal/core/task/scope"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

// ErrLostEnd is returned when the other end of a Pipe disappears without closing, because its
// program or node has died or is unreachable. Values in transit may be lost.
var ErrLostEnd = errors.New("the other end of the pipe is lost")

// Pipe is one end of a connection between two programs on any nodes of a mesh. Each end sends and
// receives values of type T, which arrive in order.
type Pipe[T any] struct {
	out      *frame.Outbox
	values   chan []byte
	finished chan struct{} // closed when no more values will arrive
	err      error         // the reason; valid once finished is closed
	close    func()
}

// The frames of a pipe.
const (
	pipeValue frame.Kind = 'V'
	pipeEnd   frame.Kind = 'E' // the sender has closed its end
	// welcome is the byte that the joining end receives before any frame.
	welcome = 1
)

// joinTimeout is the timeout of JoinPipe.
const joinTimeout = 10 * time.Second

// NewPipe creates a pipe. It returns one end, and a name with which JoinPipe can open the other end
// once, on any node. Values sent before then are buffered. Both ends must be closed.
func NewPipe[T any](n *node.Node) (end *Pipe[T], name string, err error) {
	if n == nil {
		return nil, "", fmt.Errorf("%w: a pipe needs a node", node.ErrInput)
	}
	name, came, withdraw, err := n.OfferPipe()
	if err != nil {
		return nil, "", err
	}
	p := newEnd[T]()
	closed := make(chan struct{})
	p.close = sync.OnceFunc(func() {
		withdraw()
		close(closed)
	})
	go func() {
		select {
		case stream := <-came:
			_, _ = stream.Write([]byte{welcome}) // run reports a broken stream
			p.run(stream, closed)
		case <-closed:
			p.end(ErrClosed)
		}
	}()
	return p, name, nil
}

// JoinPipe opens the other end of a pipe. It returns node.ErrInput if the name is invalid, and
// node.ErrNotFound if the pipe's node is unreachable.
func JoinPipe[T any](ctx context.Context, n *node.Node, name string) (*Pipe[T], error) {
	if n == nil {
		return nil, fmt.Errorf("%w: a pipe needs a node", node.ErrInput)
	}
	stream, err := n.JoinPipe(ctx, name)
	if err != nil {
		return nil, err
	}
	waits, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	inTime := context.AfterFunc(waits, func() { _ = stream.Close() })
	if _, err := io.ReadFull(stream, make([]byte, 1)); !inTime() || err != nil {
		_ = stream.Close()
		return nil, fmt.Errorf("%w: the pipe was closed or has already been joined", node.ErrNotFound)
	}
	p := newEnd[T]()
	closed := make(chan struct{})
	p.close = sync.OnceFunc(func() { close(closed) })
	go p.run(stream, closed)
	return p, nil
}

func newEnd[T any]() *Pipe[T] {
	return &Pipe[T]{out: frame.NewOutbox(), values: make(chan []byte, 1), finished: make(chan struct{})}
}

func (p *Pipe[T]) end(why error) {
	p.err = why
	p.out.Close()
	close(p.finished)
}

// run carries values both ways until the pipe ends.
func (p *Pipe[T]) run(stream io.ReadWriteCloser, closed <-chan struct{}) {
	written := make(chan struct{})
	go func() {
		defer close(written)
		_ = p.out.Run(stream) // listen reports a broken stream
	}()
	readErr := make(chan error, 1)
	go func() { readErr <- p.listen(bufio.NewReader(stream), closed) }()
	var why error
	select {
	case why = <-readErr:
	case <-closed:
		why = ErrClosed
		p.out.Post(pipeEnd)
		p.out.Flush()
	}
	p.end(why)
	_ = stream.Close()
	<-written
}

func (p *Pipe[T]) listen(in *bufio.Reader, closed <-chan struct{}) error {
	for {
		kind, body, err := calls.ReadFrame(in)
		switch {
		case err != nil:
			return ErrLostEnd
		case kind != pipeValue:
			return io.EOF
		}
		select {
		case p.values <- body:
		case <-closed: // keep reading, or two ends that close at once would deadlock
		}
	}
}

// Send sends a value, and blocks while the send buffer is full. It returns node.ErrInput if the
// value cannot be encoded. It also fails if the other end is gone, in which case Recv returns the
// reason. Success does not mean that the value was received.
func (p *Pipe[T]) Send(ctx context.Context, v T) error {
	body, err := value.Marshal(value.OfPool, v)
	if err != nil {
		return fmt.Errorf("%w: encoding a value: %w", node.ErrInput, err)
	}
	if len(body) > protocol.MaxCall {
		return fmt.Errorf("%w: a value of %d bytes, at most %d", node.ErrInput, len(body), protocol.MaxCall)
	}
	if err := ctx.Err(); err != nil {
		return context.Cause(ctx)
	}
	if p.out.Send(pipeValue, body) == nil {
		return nil
	}
	select {
	case <-p.finished:
		return p.err
	default: // there may still be values to receive
		return io.ErrClosedPipe
	}
}

// Recv waits for the next value until ctx ends. It returns io.EOF once the other end is closed and
// all values have been received, and ErrLostEnd if the other end was lost.
func (p *Pipe[T]) Recv(ctx context.Context) (none T, _ error) {
	defer scope.Lend(ctx)()
	var body []byte
	select {
	case body = <-p.values:
	case <-p.finished:
		select {
		case body = <-p.values: // it arrived before the pipe ended
		default:
			return none, p.err
		}
	case <-ctx.Done():
		return none, context.Cause(ctx)
	}
	return value.Unmarshal[T](value.OfPool, body)
}

// Close closes the pipe. The other end still receives the values sent so far. Close blocks while
// the other end has more than about 256 KiB unread. It may be called twice.
func (p *Pipe[T]) Close() {
	p.close()
	<-p.finished
}
