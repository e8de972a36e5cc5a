package tcphost

import (
	"context"
	"errors"
	"net"
	"reflect"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	libp2pyamux "github.com/libp2p/go-libp2p/p2p/muxer/yamux"
	"github.com/libp2p/go-yamux/v5"
)

// Go-yamux 5.1.0 forgets some credit whenever it grows a window, so a stream on a long link ends up
// waiting a round trip after each burst. Its only remedy is one large window for all streams, which
// escapes the memory limits and lets megabytes queue at a relay. So this file takes over the receiver's
// half of flow control: it withholds yamux's credit and grants its own. The peer sees ordinary yamux.
//
// This depends on yamux's frames and on libp2p's stream type, so check it after an update of either. A
// patched yamux would not do, because every program that embeds a node would need the patch too.

// yamuxWindow is the window that yamux believes in. Yamux refills it when it is half empty, so it
// always has room for maxWindow.
const yamuxWindow = 4 * maxWindow

var errOverrun = errors.New("the peer sent more than a stream's window")

type bulkKey struct{}

// WithBulk returns a context for opening a stream whose response may be large, and is read promptly. Its
// window starts at what the connection has recently needed, which saves the round trips of growing.
func WithBulk(ctx context.Context) context.Context { return context.WithValue(ctx, bulkKey{}, true) }

// Yamux starts yamux on c, with windows that follow the pace of each stream's reader. It reserves
// them in scope.
func Yamux(t libp2pyamux.Transport, c net.Conn, server bool, scope network.PeerScope) (network.MuxedConn, error) {
	t.InitialStreamWindowSize = yamuxWindow
	t.MaxStreamWindowSize = yamuxWindow
	flow := &flowControl{
		Conn: c, writeTimeout: t.ConnectionWriteTimeout, writing: make(chan struct{}, 1), windows: map[uint32]*window{},
	}
	muxed, err := t.NewConn(flow, server, scope)
	if err != nil {
		return nil, err
	}
	conn := &windowedConn{MuxedConn: muxed, flow: flow, scope: scope}
	muxed.As(&conn.session)
	return conn, nil
}

// flowControl is the connection below yamux.
type flowControl struct {
	net.Conn
	writeTimeout time.Duration
	writing      chan struct{} // a lock that is fair, so that credit waits for at most one frame of data
	incoming     frameScanner

	mu      sync.Mutex
	windows map[uint32]*window // of the open streams
	demand  demand             // of all streams together
	peak    fading             // of that demand
}

func (f *flowControl) Read(p []byte) (int, error) {
	n, err := f.Conn.Read(p)
	if err := f.incoming.scan(p[:n], f.charge); err != nil {
		return 0, err
	}
	return n, err
}

// charge takes a data frame from its stream's credit. Only yamux limits a stream in the moment before its
// account is opened, and it discards the data of a closed one.
func (f *flowControl) charge(h frameHeader) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	w := f.windows[h.stream()]
	if w == nil {
		return nil
	}
	if h.length() > int64(w.credit) {
		return errOverrun
	}
	w.credit -= int(h.length())
	return nil
}

func (f *flowControl) Write(frame []byte) (int, error) {
	switch h := frameHeader(frame); {
	case h.grantsCredit():
		flagsOnly := h
		flagsOnly.setLength(0)
		frame = flagsOnly[:]
	case h.isData(): // the peer knows the stream by now, and would have ignored earlier credit
		if credit := f.openingCredit(h.stream()); credit > 0 {
			f.sendCredit(h.stream(), credit)
		}
	}

	f.writing <- struct{}{}
	defer func() { <-f.writing }()
	return f.Conn.Write(frame)
}

// sendCredit closes the connection if it fails, as yamux does with its own frames.
func (f *flowControl) sendCredit(stream uint32, credit int) {
	f.writing <- struct{}{}
	defer func() { <-f.writing }()
	_ = f.SetWriteDeadline(time.Now().Add(f.writeTimeout)) // yamux's may have passed
	frame := windowFrame(stream, credit)
	if _, err := f.Conn.Write(frame[:]); err != nil {
		_ = f.Close()
	}
}

// open starts the account of a stream.
func (f *flowControl) open(stream uint32, m memory, bulk bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	w := newWindow(m)
	if bulk {
		f.peak.advance(time.Now(), openingMemory)
		w.opening = min(int(f.peak.bytes), maxOpeningWindow)
	}
	f.windows[stream] = w
}

// openingCredit returns the credit to send with a stream's data, which is 0 after the first call.
func (f *flowControl) openingCredit(stream uint32) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	w := f.windows[stream]
	if w == nil || w.opening == 0 {
		return 0
	}
	credit := w.grant(w.opening)
	w.opening = 0
	return credit
}

// consume records that n bytes of a stream were read, and returns the credit to send.
func (f *flowControl) consume(stream uint32, n int, rtt time.Duration) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	w := f.windows[stream]
	if w == nil {
		return 0
	}

	now := time.Now()
	f.peak.advance(now, openingMemory)
	f.peak.bytes = max(f.peak.bytes, float64(f.demand.add(now, n, rtt)))

	w.unread -= n
	return w.grant(w.demand.add(now, n, rtt))
}

// forget ends the account of a stream, if it has one.
func (f *flowControl) forget(stream uint32) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if w := f.windows[stream]; w != nil {
		w.memory.Done()
		delete(f.windows, stream)
	}
}

// windowedConn is the connection above yamux.
type windowedConn struct {
	network.MuxedConn
	session *yamux.Session
	flow    *flowControl
	scope   network.PeerScope
}

func (c *windowedConn) OpenStream(ctx context.Context) (network.MuxedStream, error) {
	s, err := c.MuxedConn.OpenStream(ctx)
	if err != nil {
		return nil, err
	}
	return c.wrap(s, ctx.Value(bulkKey{}) != nil)
}

func (c *windowedConn) AcceptStream() (network.MuxedStream, error) {
	s, err := c.MuxedConn.AcceptStream()
	if err != nil {
		return nil, err
	}
	return c.wrap(s, false)
}

func (c *windowedConn) wrap(s network.MuxedStream, bulk bool) (network.MuxedStream, error) {
	span, err := c.scope.BeginSpan()
	if err != nil {
		_ = s.Reset()
		return nil, err
	}
	id := streamID(s)
	c.flow.open(id, span, bulk)
	return &windowedStream{MuxedStream: s, conn: c, id: id}, nil
}

// streamID returns the number in a stream's frames. libp2p's stream is yamux's under a private name.
func streamID(s network.MuxedStream) uint32 {
	converted := reflect.ValueOf(s).Convert(reflect.TypeFor[*yamux.Stream]())
	return converted.Interface().(*yamux.Stream).StreamID()
}

// windowedStream is a stream whose reads grant credit.
type windowedStream struct {
	network.MuxedStream
	conn *windowedConn
	id   uint32
}

func (s *windowedStream) Read(p []byte) (int, error) {
	n, err := s.MuxedStream.Read(p)
	if credit := s.conn.flow.consume(s.id, n, s.conn.session.RTT()); credit > 0 {
		// A read must not wait for a congested uplink. Few of these are pending, because the peer
		// stops without them, and writeTimeout ends them.
		go s.conn.flow.sendCredit(s.id, credit)
	}
	return n, err
}

func (s *windowedStream) Close() error {
	defer s.conn.flow.forget(s.id)
	return s.MuxedStream.Close()
}

func (s *windowedStream) Reset() error {
	defer s.conn.flow.forget(s.id)
	return s.MuxedStream.Reset()
}

func (s *windowedStream) ResetWithError(code network.StreamErrorCode) error {
	defer s.conn.flow.forget(s.id)
	return s.MuxedStream.ResetWithError(code)
}
