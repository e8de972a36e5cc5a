package rpc

import (
	"bufio"
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

// tooBusy is the refusal of a call beyond maxCalls.
const tooBusy = "busy: too many calls at once"

// enterCall counts a call as being served until leaveCall. If there are too many, it counts a
// refusal instead and returns false.
func (w *Wire) enterCall() bool {
	select {
	case w.calls <- struct{}{}:
		return true
	default:
		w.cfg.Refused(api.RefusedFlood)
		return false
	}
}

func (w *Wire) leaveCall() { <-w.calls }

// serve handles a request from either kind of stream. It calls reply exactly once, with the encoded
// answer or refusal. cancel must cancel ctx.
func (w *Wire) serve(ctx context.Context, cancel context.CancelFunc, from peer.ID, request []byte, reply func([]byte)) {
	name, answer, err := w.open(request)
	if err != nil {
		w.cfg.Refused(badFrame(err))
		reply(encodeRefusal(err.Error()))
		return
	}
	w.received.Add(name)
	if !w.allows(from) {
		reply(encodeRefusal("not a member of this mesh"))
		return
	}

	var replied atomic.Bool
	defer w.onStall(func() { // a handler that is stuck on its disk would never answer
		if !replied.Swap(true) {
			reply(encodeRefusal(fmt.Sprintf("the %s call made no progress for %s", name, w.stall)))
		}
		cancel()
	})()
	a := answer(ctx, from)
	if !replied.Swap(true) {
		reply(protocol.Encode(a))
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

func encodeRefusal(why string) []byte {
	return protocol.Encode(protocol.Answerer{Error: protocol.Cut(why, protocol.MaxText)})
}

// onStall calls f once w.stall has passed both since now and since this node last received block
// data, unless stop is called first. If f is running, stop waits for it.
func (w *Wire) onStall(f func()) (stop func()) {
	stopped, done := make(chan struct{}), make(chan struct{})
	first := time.AfterFunc(w.stall, func() { // most calls never need this goroutine
		defer close(done)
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
		if !first.Stop() {
			close(stopped)
			<-done
		}
	}
}

// serveAlone serves a stream of protocol.CallProtocol, which carries one call.
func (w *Wire) serveAlone(s network.Stream) {
	leave, ok := w.group.Enter()
	if !ok {
		_ = s.Reset()
		return
	}
	defer leave()
	defer s.Close() // a reset could overtake the answer
	if !w.enterCall() {
		w.replyAlone(s, encodeRefusal(tooBusy))
		return
	}
	defer w.leaveCall()

	_ = s.SetReadDeadline(time.Now().Add(readTimeout))
	in := bufio.NewReader(s)
	request, err := protocol.ReadFrame(in, protocol.MaxMessage)
	if err != nil {
		w.cfg.Refused(CauseOf(err))
		_ = s.Reset()
		return
	}
	_ = s.SetReadDeadline(time.Time{})

	ctx, cancel := context.WithCancel(w.group.Context())
	defer cancel()
	w.group.Go(func() { // cancel the handler when the caller goes away
		_, _ = in.ReadByte()
		cancel()
	})
	w.serve(ctx, cancel, s.Conn().RemotePeer(), request, func(answer []byte) { w.replyAlone(s, answer) })
}

func (w *Wire) replyAlone(s network.Stream, answer []byte) {
	_ = s.SetWriteDeadline(time.Now().Add(writeTimeout))
	if err := protocol.WriteFrame(s, answer); err != nil {
		w.cfg.Logger.Debug("failed to send an RPC answer", "peer", s.Conn().RemotePeer(), "error", err)
		_ = s.Reset()
	}
}
