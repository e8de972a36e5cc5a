package rpc

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multistream"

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

	w.notifyObserver(to, c.Name, q)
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

// roundTrip sends an encoded request to a peer and returns the encoded answer. It uses the peer's
// shared stream if that is ready, and otherwise a stream of its own.
func (w *Wire) roundTrip(ctx context.Context, to peer.ID, name string, question []byte) ([]byte, error) {
	ctx, end := w.cfg.While(ctx, to)
	defer end()
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	if len(question) > maxPart {
		return w.roundTripAlone(ctx, to, name, question)
	}
	shared, call := w.sharing.start(to, question)
	if call == nil {
		return w.roundTripAlone(ctx, to, name, question)
	}

	w.sent.Add(name)
	answer, err := shared.await(ctx, call)
	if errors.Is(err, errUnserved) {
		return w.roundTripAlone(ctx, to, "", question) // it is already counted
	}
	return answer, err
}

// roundTripAlone makes a call on a stream of its own, and counts it under name.
func (w *Wire) roundTripAlone(ctx context.Context, to peer.ID, name string, question []byte) ([]byte, error) {
	s, rw, err := w.openAlone(ctx, to)
	if err != nil {
		return nil, err
	}
	defer s.Reset()
	stop := context.AfterFunc(ctx, func() { _ = s.Reset() })
	defer stop()
	if err := protocol.WriteFrame(rw, question); err != nil {
		return nil, errors.Join(err, context.Cause(ctx))
	}
	w.sent.Add(name)
	answer, err := protocol.ReadFrame(bufio.NewReader(rw), protocol.MaxMessage)
	if err != nil {
		return nil, errors.Join(err, context.Cause(ctx))
	}
	return answer, nil
}

// openAlone opens the stream for one call, whose data must go through rw. Among several
// connections it does not let libp2p choose; see bestConn.
func (w *Wire) openAlone(ctx context.Context, to peer.ID) (s network.Stream, rw io.ReadWriter, err error) {
	conns := openConns(w.cfg.Host.Network(), to)
	if len(conns) < 2 {
		s, err = w.cfg.Host.NewStream(ctx, to, protocol.CallProtocol)
		return s, s, err
	}
	s, err = newStream(ctx, bestConn(conns), protocol.CallProtocol)
	if err != nil {
		return nil, nil, err
	}
	return s, multistream.NewMSSelect(s, protocol.CallProtocol), nil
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
