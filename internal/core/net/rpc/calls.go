package rpc

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/protocol"
)

// Limits for RPCs.
const (
	// CallWait is the timeout for a call that is answered from memory.
	CallWait = 2 * time.Second
	// HoldWait is the timeout for a call that fetches blocks, and never passes. Only the called node
	// knows whether a copy progresses, so it ends the call; see stallTimeout.
	HoldWait = time.Duration(1 << 62)
	// stallTimeout is how long a node serves a call while it receives no block data.
	stallTimeout = 10 * time.Minute
	// maxCalls bounds the calls that are served at once.
	maxCalls = 256
)

// Handle registers f as the handler for c, including calls from this node to itself. f may set Full
// in its answer. The node's other status fields and the error are filled in for it. Handle must be
// called before Start. It panics if another call has the same number or name, because requests
// would reach the wrong handler.
func Handle[Q protocol.Question, A protocol.Answer](w *Wire, c protocol.Call[Q, A], f func(ctx context.Context, from peer.ID, q *Q) (*A, error)) {
	for number, other := range w.handlers {
		if number == c.Number || other.name == c.Name {
			panic(fmt.Sprintf("the calls %s and %s have the numbers %d and %d: each needs a name and a number of its own",
				other.name, c.Name, number, c.Number))
		}
	}

	decode := func(question []byte) (any, error) { return c.DecodeQuestion(question) }
	answer := func(ctx context.Context, from peer.ID, q any) any {
		by := w.cfg.About()
		a, err := f(ctx, from, q.(*Q))
		if a == nil {
			a = new(A)
		}

		header := protocol.By(a)
		by.Full = header.Full || errors.Is(err, disk.ErrFull)
		if err != nil {
			w.cfg.Refused(CauseOf(err))
			by.Error = protocol.Cut(err.Error(), protocol.MaxText)
		}
		*header = by
		return a
	}
	w.handlers[c.Number] = &handler{name: c.Name, decode: decode, answer: answer}
}

// handler serves one protocol.Call[Q, A]. It has no type parameters, so that one map can hold all handlers.
type handler struct {
	name string
	// decode returns a *Q.
	decode func(question []byte) (any, error)
	// answer takes a *Q. It returns an *A that is never nil, with its header filled in.
	answer func(ctx context.Context, from peer.ID, q any) any
}

// roundTripsPerCall is the most round trips that a call needs, including a new connection.
const roundTripsPerCall = 5

// Ask calls a node and waits for the answer until ctx is done, the timeout passes or the peer is
// gone. The timeout is wait plus the time for the round trips. If the handler fails, Ask returns
// its answer together with a RemoteError.
func Ask[Q protocol.Question, A protocol.Answer](ctx context.Context, w *Wire, to peer.ID, c protocol.Call[Q, A], q *Q, wait time.Duration) (*A, error) {
	ctx, cancel := context.WithTimeout(ctx, wait+roundTripsPerCall*w.cfg.RoundTrip(to))
	defer cancel()
	if to == w.cfg.Host.ID() {
		h := w.handlers[c.Number]
		if h == nil || h.name != c.Name {
			return nil, fmt.Errorf("this node does not answer %s", c.Name)
		}
		defer w.onStall(cancel)()
		return checkAnswer(h.answer(ctx, to, q).(*A))
	}

	frame, err := w.roundTrip(ctx, to, c.Name, c.EncodeQuestion(q))
	if err != nil {
		return nil, fmt.Errorf("calling node %s: %w", to, err)
	}
	a, err := c.DecodeAnswer(frame)
	if err != nil {
		w.cfg.Refused(badFrame(err))
		return nil, fmt.Errorf("calling node %s: %w", to, err)
	}
	return checkAnswer(a)
}

// Tell calls a node in the background and discards the answer.
func Tell[Q protocol.Question, A protocol.Answer](w *Wire, to peer.ID, c protocol.Call[Q, A], q *Q) {
	if leave, ok := w.group.Enter(); ok {
		defer leave()
		w.group.Run(func(ctx context.Context) { _, _ = Ask(ctx, w, to, c, q, CallWait) })
	}
}

// roundTrip sends an encoded request to a peer and returns the encoded answer.
func (w *Wire) roundTrip(ctx context.Context, to peer.ID, name string, question []byte) ([]byte, error) {
	ctx, end := w.cfg.While(ctx, to)
	defer end()
	s, err := w.cfg.Host.NewStream(ctx, to, protocol.CallProtocol)
	if err != nil {
		return nil, err
	}
	defer s.Reset()
	stop := context.AfterFunc(ctx, func() { _ = s.Reset() })
	defer stop()
	if err := protocol.WriteFrame(s, question); err != nil {
		return nil, errors.Join(err, context.Cause(ctx))
	}
	w.sent.Add(name)
	answer, err := protocol.ReadFrame(bufio.NewReader(s), protocol.MaxMessage)
	if err != nil {
		return nil, errors.Join(err, context.Cause(ctx))
	}
	return answer, nil
}

// RemoteError is the error message that a called node returned.
type RemoteError string

func (e RemoteError) Error() string { return string(e) }

func checkAnswer[A protocol.Answer](a *A) (*A, error) {
	if why := protocol.By(a).Error; why != "" {
		return a, RemoteError(why)
	}
	return a, nil
}

func (w *Wire) serveCall(s network.Stream) {
	leave, ok := w.group.Enter()
	if !ok {
		_ = s.Reset()
		return
	}
	defer leave()
	defer s.Close() // a reset could overtake the answer
	select {
	case w.calls <- struct{}{}:
		defer func() { <-w.calls }()
	default:
		w.cfg.Refused(api.RefusedFlood)
		w.refuse(s, "busy: too many calls at once")
		return
	}
	_ = s.SetReadDeadline(time.Now().Add(readTimeout))
	in := bufio.NewReader(s)
	frame, err := protocol.ReadFrame(in, protocol.MaxMessage)
	if err != nil {
		w.cfg.Refused(CauseOf(err))
		_ = s.Reset()
		return
	}
	name, answer, err := w.open(frame)
	if err != nil {
		w.cfg.Refused(badFrame(err))
		w.refuse(s, err.Error())
		return
	}
	w.received.Add(name)
	from := s.Conn().RemotePeer()
	if !w.allows(from) {
		w.refuse(s, "not a member of this mesh")
		return
	}
	ctx, cancel := context.WithCancel(w.group.Context())
	defer cancel()
	w.group.Go(func() { // cancel the handler when the caller goes away
		_ = s.SetReadDeadline(time.Time{})
		_, _ = in.ReadByte()
		cancel()
	})
	var once sync.Once
	defer w.onStall(func() { // a handler that is stuck on its disk would never answer
		once.Do(func() { w.refuse(s, fmt.Sprintf("the %s call made no progress for %s", name, w.stall)) })
		cancel()
	})()
	a := answer(ctx, from)
	once.Do(func() { w.reply(s, a) })
}

// onStall calls f once w.stall has passed both since now and since this node last received block
// data, unless stop is called first.
func (w *Wire) onStall(f func()) (stop func()) {
	stopped := make(chan struct{})
	first := time.AfterFunc(w.stall, func() { // most calls never need this goroutine
		for {
			left := w.stall - time.Since(w.cfg.Progress())
			if left <= 0 {
				f()
				return
			}
			select {
			case <-time.After(left):
			case <-stopped:
				return
			}
		}
	})
	return func() {
		first.Stop()
		close(stopped)
	}
}

// open decodes a request, and returns the call's name and the function that answers it.
func (w *Wire) open(frame []byte) (name string, answer func(context.Context, peer.ID) any, err error) {
	number, question, err := protocol.DecodeCall(frame)
	if err != nil {
		return "", nil, err
	}
	h := w.handlers[number]
	if h == nil {
		return "", nil, fmt.Errorf("%w: this node does not support call %d; it may run an earlier release", protocol.ErrBounds, number)
	}
	q, err := h.decode(question)
	answer = func(ctx context.Context, from peer.ID) any { return h.answer(ctx, from, q) }
	return h.name, answer, err
}

func (w *Wire) refuse(s network.Stream, why string) {
	w.reply(s, protocol.Answerer{Error: protocol.Cut(why, protocol.MaxText)})
}

func (w *Wire) reply(s network.Stream, answer any) {
	_ = s.SetWriteDeadline(time.Now().Add(writeTimeout))
	if err := protocol.WriteFrame(s, protocol.Encode(answer)); err != nil {
		w.cfg.Logger.Debug("failed to send an RPC answer", "peer", s.Conn().RemotePeer(), "error", err)
		_ = s.Reset()
	}
}
