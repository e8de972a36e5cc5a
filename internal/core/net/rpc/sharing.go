package rpc

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	libp2p "github.com/libp2p/go-libp2p/core/protocol"
	"github.com/multiformats/go-multistream"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/net/mesh/link"
	"github.com/meshnode/meshnode/protocol"
)

// A peer has a shared stream while it gets busyCalls calls in each sharePeriod. For the rare calls
// of an idle node, a shared stream would cost more than it saves.
const (
	sharePeriod = time.Second
	busyCalls   = 4
	// maxOpens bounds the shared streams that are opened to a peer in one period.
	maxOpens = 2
)

// sharing opens and retires the shared streams. It opens them in the background and never dials, so
// no call waits for one, or fails because one cannot be opened.
type sharing struct {
	cfg   Config
	group *lifetime.Group

	mu      sync.Mutex
	callees map[peer.ID]*callee
	inbound map[peer.ID]int // shared streams that peers have opened
}

// callee is a peer that was called in this period, or was busy in the previous one.
type callee struct {
	period       *time.Timer
	calls, opens int // in this period
	busy         bool
	opening      bool
	stream       *caller // may be nil or retired
}

func newSharing(cfg Config, group *lifetime.Group) *sharing {
	return &sharing{cfg: cfg, group: group, callees: map[peer.ID]*callee{}, inbound: map[peer.ID]int{}}
}

// start queues a request on the shared stream to a peer. The call is nil if no stream can take it.
func (sh *sharing) start(to peer.ID, request []byte) (*caller, *pendingCall) {
	conn := bestConn(openConns(sh.cfg.Host.Network(), to))
	if conn == nil {
		return nil, nil
	}
	stream := sh.streamOn(conn)
	if stream == nil {
		return nil, nil
	}
	return stream, stream.start(request)
}

// streamOn counts a call, and returns the shared stream on conn if it is ready. Otherwise it opens
// one for later calls, if the peer is busy.
func (sh *sharing) streamOn(conn network.Conn) *caller {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if sh.group.Context().Err() != nil {
		return nil
	}
	to := conn.RemotePeer()
	c := sh.callees[to]
	if c == nil {
		c = &callee{period: time.AfterFunc(sharePeriod, func() { sh.endPeriod(to) })}
		sh.callees[to] = c
	}
	c.calls++
	if c.calls >= busyCalls {
		c.busy = true
	}

	if c.stream != nil {
		if c.stream.conn == conn && !c.stream.isRetired() {
			return c.stream
		}
		c.stream.retire()
		c.stream = nil
	}
	if c.busy && !c.opening && c.opens < maxOpens {
		c.opening = true
		c.opens++
		sh.group.Run(func(ctx context.Context) { sh.run(ctx, c, conn) })
	}
	return nil
}

// endPeriod forgets a peer that has had few calls, and retires its stream.
func (sh *sharing) endPeriod(to peer.ID) {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	c := sh.callees[to]
	if c == nil { // after stop
		return
	}
	if c.calls >= busyCalls {
		c.calls, c.opens = 0, 0
		c.period.Reset(sharePeriod)
		return
	}
	delete(sh.callees, to)
	if c.stream != nil {
		c.stream.retire()
	}
}

// stop stops the timers. The group must have stopped, which ends the streams.
func (sh *sharing) stop() {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	for _, c := range sh.callees {
		c.period.Stop()
	}
	clear(sh.callees)
}

// run opens a shared stream on conn, and carries its calls until it closes.
func (sh *sharing) run(ctx context.Context, c *callee, conn network.Conn) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	s, err := sh.open(ctx, conn)
	if err != nil {
		sh.opened(c, nil)
		return
	}
	sh.group.Go(func() {
		<-ctx.Done()
		_ = s.Reset()
	})

	stream := newCaller(conn, cancel)
	sh.opened(c, stream)
	if err := stream.run(ctx, s); errors.Is(err, errBadFrame) {
		sh.cfg.Refused(api.RefusedMalformed)
	}
}

// open returns a stream once the peer has confirmed its protocol. The list of a peer's protocols
// does not suffice, because the peer may have restarted with an earlier release.
func (sh *sharing) open(ctx context.Context, conn network.Conn) (network.Stream, error) {
	listed, err := sh.cfg.Host.Peerstore().SupportsProtocols(conn.RemotePeer(), protocol.CallProtocol2)
	if err != nil || len(listed) == 0 || !canShare(conn) {
		return nil, errors.ErrUnsupported
	}
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	s, err := newStream(ctx, conn, protocol.CallProtocol2)
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { _ = s.Reset() })
	err = multistream.SelectProtoOrFail(protocol.CallProtocol2, s)
	if !stop() {
		return nil, ctx.Err()
	}
	if err != nil {
		_ = s.Reset()
		return nil, err
	}
	return s, nil
}

// opened records the result of opening a stream, which is nil after a failure.
func (sh *sharing) opened(c *callee, stream *caller) {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	c.opening = false
	c.stream = stream
	if stream != nil && sh.callees[stream.conn.RemotePeer()] != c { // the calls have ceased meanwhile
		stream.retire()
	}
}

// countInbound changes the number of shared streams from a peer, and returns it.
func (sh *sharing) countInbound(from peer.ID, change int) int {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	sh.inbound[from] += change
	n := sh.inbound[from]
	if n == 0 {
		delete(sh.inbound, from)
	}
	return n
}

// canShare reports whether c may carry a shared stream. A connection through several relays is
// replaced only after it has closed for idleness, which a busy stream would prevent.
func canShare(c network.Conn) bool { return len(link.RelaysOf(c.RemoteMultiaddr())) < 2 }

// newStream opens a stream on c whose protocol is yet to be negotiated.
func newStream(ctx context.Context, c network.Conn, id libp2p.ID) (network.Stream, error) {
	s, err := c.NewStream(ctx)
	if err != nil {
		return nil, err
	}
	if err := s.SetProtocol(id); err != nil {
		_ = s.Reset()
		return nil, err
	}
	return s, nil
}

// openConns returns the open connections to a peer, oldest first.
func openConns(net network.Network, p peer.ID) []network.Conn {
	return slices.DeleteFunc(net.ConnsToPeer(p), network.Conn.IsClosed)
}

// bestConn returns the connection for the next call, or nil if there is none. Like libp2p, it
// prefers a direct connection, then the one with the most streams, and then the newest, so calls use
// the connection that the failure detector tests. But shared streams do not count, or one would keep
// the calls on a dead connection when a new one exists.
func bestConn(conns []network.Conn) network.Conn {
	var best network.Conn
	for _, c := range conns {
		if best == nil || !isBetter(best, c) {
			best = c
		}
	}
	return best
}

func isBetter(a, b network.Conn) bool {
	aRelayed, bRelayed := link.IsRelayed(a.RemoteMultiaddr()), link.IsRelayed(b.RemoteMultiaddr())
	if aRelayed != bRelayed {
		return bRelayed
	}
	return unsharedStreams(a) > unsharedStreams(b)
}

func unsharedStreams(c network.Conn) int {
	n := 0
	for _, s := range c.GetStreams() {
		if s.Protocol() != protocol.CallProtocol2 {
			n++
		}
	}
	return n
}
