package rpc

import (
	"bufio"
	"context"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/net/mesh/link"
	"github.com/meshnode/meshnode/protocol"
)

// Bounds of the one-way message streams.
const (
	// maxOutbox bounds the messages queued for one peer. Further ones are dropped, which the
	// protocol allows for any message.
	maxOutbox = 1024
	// heartbeatRoom is further room that only heartbeats may take, so that a flood of other messages does not make this
	// node look silent. They do not overtake those messages, because a heartbeat omits the tasks of an earlier Done.
	heartbeatRoom = 64
	// outboxIdle is how long a stream without messages is kept.
	outboxIdle = time.Minute
	// MaxStreams bounds the message streams that one peer may have open here.
	MaxStreams = 4
)

// Send queues a message and never blocks.
func (w *Wire) Send(to peer.ID, m protocol.Message) {
	leave, ok := w.group.Enter()
	if !ok {
		return
	}
	defer leave()
	if !isHeartbeat(m) { // heartbeats get no answer
		w.cfg.Expect(to)
	}
	frame := protocol.EncodeMessage(m)
	w.notifyObserver(to, protocol.MessageName(frame[0]), m)
	w.mu.Lock()
	defer w.mu.Unlock()
	box := w.outboxes[to]
	if box == nil {
		box = make(chan []byte, maxOutbox+heartbeatRoom)
		w.outboxes[to] = box
		w.group.Run(func(ctx context.Context) { w.deliver(ctx, to, box) })
	}
	room := maxOutbox
	if isHeartbeat(m) {
		room += heartbeatRoom
	}
	if len(box) >= room {
		w.cfg.Logger.Debug("message dropped, peer is slow", "peer", to)
		return
	}
	box <- frame // only senders that hold w.mu fill the box
}

// deliver sends one peer's messages until its queue has been empty for a while.
func (w *Wire) deliver(ctx context.Context, to peer.ID, box chan []byte) {
	for {
		w.stream(ctx, to, box)
		w.mu.Lock()
		if len(box) == 0 || ctx.Err() != nil {
			delete(w.outboxes, to)
			w.mu.Unlock()
			return
		}
		w.mu.Unlock()
	}
}

// stream opens a stream and writes to it until it breaks, idles or is bypassed by a direct
// connection. If the peer is unreachable, the queued messages are dropped.
func (w *Wire) stream(ctx context.Context, to peer.ID, box chan []byte) {
	s, err := w.Open(ctx, to, protocol.JobProtocol)
	if err != nil {
		for range len(box) {
			<-box
		}
		return
	}
	defer s.Reset()
	out := bufio.NewWriter(s)
	idle := time.NewTimer(outboxIdle)
	defer idle.Stop()
	for {
		select {
		case frame := <-box:
			_ = s.SetWriteDeadline(time.Now().Add(writeTimeout))
			if protocol.WriteFrame(out, frame) != nil || len(box) == 0 && out.Flush() != nil {
				return
			}
			w.sent.Add(protocol.MessageName(frame[0]))
			if w.bypassed(s.Conn()) {
				drain(ctx, s, out)
				return
			}
			idle.Reset(outboxIdle)
		case <-idle.C:
			_ = s.CloseWrite()
			return
		case <-ctx.Done():
			return
		}
	}
}

// admit counts an inbound stream, unless the peer has too many.
func (w *Wire) admit(from peer.ID) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.inbound[from] >= MaxStreams {
		return false
	}
	w.inbound[from]++
	return true
}

func (w *Wire) release(from peer.ID) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.inbound[from]--; w.inbound[from] == 0 {
		delete(w.inbound, from)
	}
}

func (w *Wire) serveMessages(s network.Stream) {
	leave, ok := w.group.Enter()
	if ok {
		defer leave()
	}
	from := s.Conn().RemotePeer()
	if !ok || !w.admit(from) {
		w.cfg.Refused(api.RefusedFlood)
		_ = s.Reset()
		return
	}
	defer w.release(from)
	defer s.Reset()
	stop := context.AfterFunc(w.group.Context(), func() { _ = s.Reset() })
	defer stop()
	in := bufio.NewReader(s)
	for {
		frame, err := protocol.ReadFrame(in, protocol.MaxMessage)
		if err != nil {
			w.cfg.Refused(CauseOf(err))
			return
		}
		m, err := protocol.DecodeMessage(frame)
		if err != nil {
			w.cfg.Refused(badFrame(err))
			w.cfg.Logger.Warn("bad message, stream closed", "peer", from, "error", err)
			return
		}
		w.received.Add(protocol.MessageName(frame[0]))
		if !w.allows(from) {
			continue
		}
		if isHeartbeat(m) { // the next one is due soon
			w.cfg.Expect(from)
		}
		w.cfg.Receive(w.group.Context(), from, m)
	}
}

func isHeartbeat(m protocol.Message) bool {
	_, ok := m.(*protocol.Ping)
	return ok
}

// bypassed reports whether c runs through a relay although its peer is now connected directly. A
// busy message stream never idles, so it has to move for the relayed connection to close.
func (w *Wire) bypassed(c network.Conn) bool {
	return link.IsRelayed(c.RemoteMultiaddr()) && link.DirectConn(w.cfg.Host.Network(), c.RemotePeer()) != nil
}

// drain ends a message stream and waits until the peer has handled its messages, so that the
// messages of the next stream do not overtake them.
func drain(ctx context.Context, s network.Stream, out *bufio.Writer) {
	stop := context.AfterFunc(ctx, func() { _ = s.Reset() })
	defer stop()
	_ = s.SetDeadline(time.Now().Add(writeTimeout))
	if out.Flush() == nil && s.CloseWrite() == nil {
		_, _ = s.Read(make([]byte, 1)) // the peer resets the stream when it reaches the end
	}
}
