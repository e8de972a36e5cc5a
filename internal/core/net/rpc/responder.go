package rpc

import (
	"bufio"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// maxSharedStreams bounds the shared streams that one peer may have open here. A peer calls on
	// one, and the others wait for their last calls.
	maxSharedStreams = 4
	// maxBacklog is the number of unsent answers at which a stream takes no more requests.
	maxBacklog = maxCalls
	// abandonedAfter is how long a responder keeps a stream that has no calls. The caller normally
	// closes it much earlier.
	abandonedAfter = time.Minute
)

// responder is the serving end of a shared stream. It never drops a request silently: once it has
// ended, it has told the caller which requests it serves, and closes the stream after their answers.
type responder struct {
	w    *Wire
	from peer.ID
	out  *frameWriter

	mu     sync.Mutex
	lastID uint64                        // of the last request that was taken
	open   map[uint64]context.CancelFunc // the calls that are being served
	used   bool                          // a request has arrived since endIfAbandoned last ran
	ended  bool
}

// serveShared serves a stream of protocol.CallProtocol2.
func (w *Wire) serveShared(s network.Stream) {
	leave, ok := w.group.Enter()
	if !ok {
		_ = s.Reset()
		return
	}
	defer leave()
	r := &responder{w: w, from: s.Conn().RemotePeer(), out: newFrameWriter(), open: map[uint64]context.CancelFunc{}}
	streams := w.sharing.countInbound(r.from, 1)
	defer w.sharing.countInbound(r.from, -1)
	if streams > maxSharedStreams || !canShare(s.Conn()) {
		r.end()
	}
	r.run(s)
}

// run returns when the stream is closed. Handlers may still be running then, but are canceled.
func (r *responder) run(s network.Stream) {
	node := r.w.group.Context()
	calls, cancelCalls := context.WithCancel(node)
	defer cancelCalls()
	writing, stopWriting := context.WithCancel(context.WithoutCancel(node))
	defer stopWriting()
	var written atomic.Bool // the last frame was written before the stream failed
	r.w.group.Go(func() {
		defer stopWriting()
		if err := r.read(calls, s); errors.Is(err, errBadFrame) {
			r.w.cfg.Refused(api.RefusedMalformed)
		}
	})
	r.w.group.Go(func() {
		defer stopWriting()
		err := r.out.run(writing, s)
		written.Store(err == nil && writing.Err() == nil)
	})

	for lifetime.Rest(node, abandonedAfter, writing.Done()) && writing.Err() == nil {
		r.endIfAbandoned()
	}
	// If the Wire is closing, its canceled handlers get a moment to answer.
	r.end()
	lifetime.Within(writeTimeout, writing.Done())
	cancelCalls()
	if written.Load() {
		_ = s.Close() // a reset could overtake the answers
	} else {
		_ = s.Reset()
	}
}

// read handles the caller's frames until the stream fails. It never waits for a handler or a write.
func (r *responder) read(ctx context.Context, s network.Stream) error {
	in := bufio.NewReader(s)
	for {
		f, err := readFrame(in)
		if err == nil {
			err = r.receive(ctx, f)
		}
		if err != nil {
			return err
		}
	}
}

func (r *responder) receive(ctx context.Context, f frame) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case f.kind == kindAbort:
		if cancel := r.open[f.id]; cancel != nil {
			cancel()
		}
	case f.kind != kindRequest || f.id <= r.lastID:
		return errBadFrame
	case r.ended || ctx.Err() != nil || r.out.backlog() >= maxBacklog:
		r.endLocked()
	default:
		r.start(ctx, f)
	}
	return nil
}

// start serves a request in the background, or refuses it. r.mu must be held.
func (r *responder) start(ctx context.Context, request frame) {
	id := request.id
	r.lastID = id
	r.used = true
	if !r.w.enterCall() {
		r.out.send(frame{kind: kindAnswer, id: id, data: encodeRefusal(tooBusy)})
		return
	}

	ctx, cancel := context.WithCancel(ctx)
	r.open[id] = cancel
	r.w.group.Go(func() {
		defer r.w.leaveCall()
		defer r.forget(id)
		defer cancel()
		r.w.serve(ctx, cancel, r.from, request.data, func(answer []byte) { r.reply(ctx, id, answer) })
	})
}

// reply sends an answer. It waits while a large one is sent, which thus counts against maxCalls.
func (r *responder) reply(ctx context.Context, id uint64, answer []byte) {
	if len(answer) <= maxPart {
		r.out.send(frame{kind: kindAnswer, id: id, data: answer})
		return
	}
	if len(answer) > protocol.MaxMessage || !r.sendParts(ctx, id, answer) {
		r.w.cfg.Logger.Debug("failed to send an RPC answer", "peer", r.from, "bytes", len(answer))
		r.out.send(frame{kind: kindAbort, id: id})
	}
}

func (r *responder) sendParts(ctx context.Context, id uint64, answer []byte) bool {
	for len(answer) > maxPart {
		if !r.out.sendPart(ctx, frame{kind: kindPart, id: id, data: answer[:maxPart]}) {
			return false
		}
		answer = answer[maxPart:]
	}
	return r.out.sendPart(ctx, frame{kind: kindAnswer, id: id, data: answer})
}

// forget removes a call that has been served.
func (r *responder) forget(id uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.open, id)
	if r.ended && len(r.open) == 0 {
		r.out.finish()
	}
}

func (r *responder) endIfAbandoned() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.used && len(r.open) == 0 {
		r.endLocked()
	}
	r.used = false
}

// end stops taking requests.
func (r *responder) end() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.endLocked()
}

func (r *responder) endLocked() {
	if r.ended {
		return
	}
	r.ended = true
	r.out.send(frame{kind: kindEnd, id: r.lastID})
	if len(r.open) == 0 {
		r.out.finish()
	}
}
