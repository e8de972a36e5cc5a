package pool

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/meshnode/meshnode/internal/job/calls"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

// ErrLostEnd is what a Pipe fails with whose other end is gone without a word: its program, or
// its node, has died, or cannot be reached. What was on its way may be lost.
var ErrLostEnd = errors.New("the other end of the pipe is lost")

// Pipe is one of the two ends of a line between two programs, on any two nodes of a mesh. Each
// end sends and receives values of one type, which come in order.
type Pipe[T any] struct {
	out      *calls.Outbox
	values   chan []byte
	finished chan struct{} // closed when nothing more comes
	err      error         // why; read it after finished
	close    func()
}

// What the ends say.
const (
	pipeValue calls.Kind = 'V'
	pipeEnd   calls.Kind = 'E' // there is nothing more
	// welcome is the first byte that who joins a pipe gets, before all frames.
	welcome = 1
)

// joinWait bounds the joining of a pipe.
const joinWait = 10 * time.Second

// NewPipe makes a pipe, and returns one end, and the name by which JoinPipe opens the other:
// once, on any node. What is sent before waits for it. Both ends are to be closed.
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
			_, _ = stream.Write([]byte{welcome}) // what comes next tells more
			p.run(stream, closed)
		case <-closed:
			p.end(ErrClosed)
		}
	}()
	return p, name, nil
}

// JoinPipe opens the other end of a pipe. It fails with node.ErrInput for what names none, and
// with node.ErrNotFound when its node cannot be reached.
func JoinPipe[T any](ctx context.Context, n *node.Node, name string) (*Pipe[T], error) {
	if n == nil {
		return nil, fmt.Errorf("%w: a pipe needs a node", node.ErrInput)
	}
	stream, err := n.JoinPipe(ctx, name)
	if err != nil {
		return nil, err
	}
	waits, cancel := context.WithTimeout(ctx, joinWait)
	defer cancel()
	inTime := context.AfterFunc(waits, func() { _ = stream.Close() })
	if _, err := io.ReadFull(stream, make([]byte, 1)); !inTime() || err != nil {
		_ = stream.Close()
		return nil, fmt.Errorf("%w: nobody waits at the other end of the pipe", node.ErrNotFound)
	}
	p := newEnd[T]()
	closed := make(chan struct{})
	p.close = sync.OnceFunc(func() { close(closed) })
	go p.run(stream, closed)
	return p, nil
}

func newEnd[T any]() *Pipe[T] {
	return &Pipe[T]{out: calls.NewOutbox(), values: make(chan []byte, 1), finished: make(chan struct{})}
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
		_ = p.out.Run(stream) // who reads learns of it
	}()
	heard := make(chan error, 1)
	go func() { heard <- p.listen(bufio.NewReader(stream), closed) }()
	var why error
	select {
	case why = <-heard:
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
		case <-closed: // read on, or two ends that close at once would wait for each other
		}
	}
}

// Send sends a value, and waits while many are on their way. It fails with node.ErrInput, and
// when there is no other end any more: Recv tells why. A value that was sent need not have been
// received.
func (p *Pipe[T]) Send(ctx context.Context, value T) error {
	body, err := calls.Marshal(value)
	if err != nil || len(body) > protocol.MaxCall {
		return fmt.Errorf("%w: encoding a value (%d bytes, at most %d): %w", node.ErrInput, len(body), protocol.MaxCall, err)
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
	default: // there may be values to receive yet
		return io.ErrClosedPipe
	}
}

// Recv waits for the next value until ctx ends. It fails with io.EOF when the other end was
// closed and all has been received, and with ErrLostEnd.
func (p *Pipe[T]) Recv(ctx context.Context) (value T, err error) {
	defer calls.Lend(ctx)()
	var body []byte
	select {
	case body = <-p.values:
	case <-p.finished:
		select {
		case body = <-p.values: // came before the end
		default:
			return value, p.err
		}
	case <-ctx.Done():
		return value, context.Cause(ctx)
	}
	err = calls.Unmarshal(body, &value)
	return value, err
}

// Close ends the pipe: the other end is told, and receives what was sent. It waits while the
// other end leaves more than about 256 KiB unread. It may be called twice.
func (p *Pipe[T]) Close() {
	p.close()
	<-p.finished
}
