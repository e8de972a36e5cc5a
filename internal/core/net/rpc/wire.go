// Package rpc carries the traffic between nodes about jobs, files and names: one-way messages, any
// of which may be lost, and calls, which are answered.
//
// Create a Wire with [New], register a handler for each call with [Handle], and then call
// [Wire.Start]. [Wire.Send] queues a message without blocking, and [Ask] makes a call. A Wire
// bounds each peer's streams, messages and calls, and counts what it sends and receives.
//
// Frequent calls to a peer share one stream. Any other call has a stream of its own.
//
// All methods are safe for concurrent use. Start and Close are called once each, in that order.
// Close waits for all handlers to return.
package rpc

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	libp2p "github.com/libp2p/go-libp2p/core/protocol"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/net/mesh/link"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// writeTimeout bounds one write. The stream is abandoned when it passes.
	writeTimeout = 5 * time.Second
	// readTimeout bounds reading a request.
	readTimeout = 10 * time.Second
	// DialTimeout bounds opening a stream.
	dialTimeout = 3 * time.Second
)

// Config configures a Wire. A nil function does nothing or allows everything.
type Config struct {
	Host   host.Host
	Logger *slog.Logger
	// Receive handles an incoming message. It is called in order for each stream, and the stream is
	// not read while it runs.
	Receive func(ctx context.Context, from peer.ID, m protocol.Message)
	// About returns the status that this node attaches to every answer.
	About func() protocol.Answerer
	// Allow reports whether to accept anything from a peer.
	Allow func(p peer.ID) bool
	// Refused is called with the cause when a peer's input is rejected. The cause is "" if the peer
	// is not at fault.
	Refused func(cause api.Refusal)
	// Alive returns the live nodes of this region. Changed returns a channel that is closed when
	// they change.
	Alive   func() []peer.ID
	Changed func() <-chan struct{}
	// HeardFrom returns when any bytes last arrived from a peer, which proves that it is alive.
	HeardFrom func(p peer.ID) time.Time
	// Congested reports whether RPCs may be queued behind block data. The default is always.
	Congested func() bool
	// Progress returns when this node last received block data. The calls that it serves do not
	// time out while that goes on.
	Progress func() time.Time
	// While returns a context that is also canceled when the peer is known to be gone, so that
	// callers do not wait for a hung peer.
	While func(ctx context.Context, p peer.ID) (context.Context, context.CancelFunc)
	// Expect is called when a peer owes this node an answer or a heartbeat. It must not block.
	Expect func(p peer.ID)
	// RoundTrip returns the estimated round trip to a peer.
	RoundTrip func(p peer.ID) time.Duration
}

func (c Config) withDefaults() Config {
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	if c.About == nil {
		c.About = func() protocol.Answerer { return protocol.Answerer{} }
	}
	if c.Allow == nil {
		c.Allow = func(peer.ID) bool { return true }
	}
	if c.Refused == nil {
		c.Refused = func(api.Refusal) {}
	}
	if c.Alive == nil {
		c.Alive = func() []peer.ID { return nil }
	}
	if c.Changed == nil {
		c.Changed = func() <-chan struct{} { return nil }
	}
	if c.HeardFrom == nil {
		c.HeardFrom = func(peer.ID) time.Time { return time.Time{} }
	}
	if c.Congested == nil {
		c.Congested = func() bool { return true }
	}
	if c.Progress == nil {
		c.Progress = func() time.Time { return time.Time{} }
	}
	if c.While == nil {
		c.While = func(ctx context.Context, _ peer.ID) (context.Context, context.CancelFunc) { return ctx, func() {} }
	}
	if c.Expect == nil {
		c.Expect = func(peer.ID) {}
	}
	if c.RoundTrip == nil {
		c.RoundTrip = func(peer.ID) time.Duration { return 0 }
	}
	return c
}

// Wire is a node's end of all message and call streams.
type Wire struct {
	cfg            Config
	sent, received Tally            // messages and calls, by kind
	calls          chan struct{}    // a semaphore for the calls being served
	handlers       map[int]*handler // by call number; read-only after Start
	streams        map[libp2p.ID]network.StreamHandler
	stall          time.Duration   // stallTimeout
	group          *lifetime.Group // stopped by Close; the parent of all streams, dials and handlers
	sharing        *sharing
	observer       atomic.Pointer[Observer]

	mu       sync.Mutex
	outboxes map[peer.ID]chan []byte
	inbound  map[peer.ID]int // message streams
}

// New returns a Wire that accepts nothing from peers until Start.
func New(cfg Config) *Wire {
	w := &Wire{
		cfg: cfg.withDefaults(), calls: make(chan struct{}, maxCalls), handlers: map[int]*handler{},
		outboxes: map[peer.ID]chan []byte{}, inbound: map[peer.ID]int{}, stall: stallTimeout, group: lifetime.NewGroup(),
	}
	w.sharing = newSharing(w.cfg, w.group)
	w.streams = map[libp2p.ID]network.StreamHandler{
		protocol.CallProtocol: w.serveAlone, protocol.CallProtocol2: w.serveShared, protocol.JobProtocol: w.serveMessages,
	}
	return w
}

// Accept registers f for the streams of another protocol, which peers open with [Wire.Open]. f is
// responsible for bounding and ending them. Accept must be called before Start.
func (w *Wire) Accept(id libp2p.ID, f network.StreamHandler) {
	w.streams[id] = func(s network.Stream) {
		if !w.allows(s.Conn().RemotePeer()) {
			_ = s.Reset()
			return
		}
		f(s)
	}
}

// Start begins to accept streams from peers.
func (w *Wire) Start() {
	for id, f := range w.streams {
		w.cfg.Host.SetStreamHandler(id, f)
	}
}

// Close stops accepting streams, ends the message and call streams, and waits for their handlers.
func (w *Wire) Close() {
	for id := range w.streams {
		w.cfg.Host.RemoveStreamHandler(id)
	}
	w.group.Stop()
	w.sharing.stop()
	w.group.Wait()
}

// Lists reports whether a peer has listed a protocol; see link.Lists.
func (w *Wire) Lists(p peer.ID, id libp2p.ID) bool { return link.Lists(w.cfg.Host, p, id) }

// Sent returns the number of messages and calls sent, by kind.
func (w *Wire) Sent() map[string]int64 { return w.sent.All() }

// Received returns the number of messages and calls received and decoded, by kind.
func (w *Wire) Received() map[string]int64 { return w.received.All() }

// An Observer sees each message and each request that a node is about to send to a peer. The name is its key in
// [Wire.Sent]. An Observer must not block, and must not keep or change the body.
type Observer func(to peer.ID, name string, body any)

// Observe sets the Wire's only Observer. Tests use it to record the traffic.
func (w *Wire) Observe(f Observer) { w.observer.Store(&f) }

func (w *Wire) notifyObserver(to peer.ID, name string, body any) {
	if f := w.observer.Load(); f != nil {
		(*f)(to, name, body)
	}
}

// Open opens a stream to a node.
func (w *Wire) Open(ctx context.Context, to peer.ID, id libp2p.ID) (network.Stream, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	return w.cfg.Host.NewStream(ctx, to, id)
}

// allows reports whether p is allowed, and counts a refusal if it is not.
func (w *Wire) allows(p peer.ID) bool {
	if w.cfg.Allow(p) {
		return true
	}
	w.cfg.Refused(api.RefusedStranger)
	return false
}
