package swim

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/net/mesh/auth"
	"github.com/meshnode/meshnode/internal/core/net/mesh/link"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// packetQueue bounds the packets queued for one peer. It is short because a late probe is worse
	// than a lost one.
	packetQueue = 16
	// writeTimeout bounds a write to a stream. Opening the stream may need a dial and gets the full
	// dial timeout, because aborting would waste half a handshake and add to the load.
	writeTimeout = time.Second
	// idleTimeout is how long an unused stream stays open. In a mesh of up to 40, every member is
	// probed more often than that, and opening a stream takes more packets than a probe. Nodes that
	// share a process save memory instead, with sharedIdleTimeout.
	idleTimeout       = 5 * time.Minute
	sharedIdleTimeout = 15 * time.Second
	// dialDelay is how long the peer with the higher ID waits before it dials to send a packet. It
	// is short because a new member must be probed before most have connected to it. slowDialDelay
	// applies when probes are rare.
	dialDelay     = 500 * time.Millisecond
	slowDialDelay = 6 * time.Second
	// dialPoll is how often the connection is checked during that wait.
	dialPoll = 25 * time.Millisecond
	// maxPacket bounds a packet. The 1,400 bytes of a UDP datagram do not fit the certificate chain
	// of a member that is three invitations away from the founder.
	maxPacket = 8 << 10
	// inboxSize bounds the received packets that wait for memberlist.
	inboxSize = 128

	// The first byte of a stream selects what follows: packets with two-byte length prefixes, or
	// one of memberlist's own streams.
	packetsFollow = 'p'
	streamFollows = 't'
)

// Members are identified only by name. Memberlist still requires an address and treats a changed
// one as a conflict, so all members share a dummy address that is never dialed.
const (
	dummyIP   = "127.0.0.1"
	dummyPort = 1
	dummyAddr = "127.0.0.1:1"
)

// streamTransport implements memberlist.NodeAwareTransport over the host's connections. Packets to
// one peer share a long-lived stream, and are dropped if it is slow.
//
// Probes and acks cause a dial if the peer is not connected. Gossip is redirected to a connected
// peer instead. Memberlist picks gossip targets five times a second, so a forming mesh would
// otherwise do nothing but handshakes.
type streamTransport struct {
	host     host.Host
	isMember func(peer.ID) bool
	onPacket func(peer.ID)
	log      *slog.Logger
	// observe receives the messages of each outgoing packet. It must be set before memberlist
	// starts and must not block.
	observe func([][]byte)
	// onSend and onReceive see the messages of each packet, with the peer at the other end.
	onSend, onReceive func(p peer.ID, list [][]byte, now time.Time)
	// label is memberlist's label. It must be set before memberlist starts.
	label string
	pings pingLog
	// dialDelay is how long a dial is left to the other side.
	dialDelay time.Duration
	// idleTimeout is how long an unused stream stays open.
	idleTimeout time.Duration

	packets chan *memberlist.Packet
	streams chan net.Conn

	group       *lifetime.Group // stopped by Shutdown, under mu
	stopServing func()

	mu       sync.Mutex
	flushing bool // no more packets are queued; see flush
	outs     map[peer.ID]*outbound
}

// outbound is the send queue for one peer. One goroutine drains it while it is not empty.
type outbound struct {
	queue   [][]byte
	sending bool
	stream  network.Stream // owned by the sending goroutine while there is one
	used    time.Time
}

// newTransport returns a transport that runs from serve until Shutdown.
func newTransport(h host.Host, member func(peer.ID) bool, heard func(peer.ID), log *slog.Logger) *streamTransport {
	w := &streamTransport{
		host: h, isMember: member, onPacket: heard, log: log, dialDelay: dialDelay, idleTimeout: idleTimeout, group: lifetime.NewGroup(),
		packets: make(chan *memberlist.Packet, inboxSize),
		streams: make(chan net.Conn),
		outs:    map[peer.ID]*outbound{},
	}
	return w
}

// serve begins to accept streams. The transport's callbacks must be set by then.
func (w *streamTransport) serve() {
	w.stopServing = link.Handle(w.host, protocol.GossipProtocol, w.accept)
}

// WriteToAddress queues a packet. It never fails before Shutdown, because memberlist treats an
// error as a local fault and stops probing.
func (w *streamTransport) WriteToAddress(b []byte, addr memberlist.Address) (time.Time, error) {
	now, list := time.Now(), splitPacket(b)
	if w.observe != nil {
		w.observe(list)
	}
	p, err := peer.Decode(addr.Name)
	if err != nil || len(b) > maxPacket {
		w.log.Debug("packet dropped", "to", addr.Name, "bytes", len(b))
		return now, nil
	}
	if !w.pings.sent(p, list) {
		return now, errShutdown
	}
	if w.onSend != nil {
		w.onSend(p, list, now)
	}
	if w.host.Network().Connectedness(p) != network.Connected && gossipOnly(list) {
		p = w.substitute(p)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	out := w.outs[p]
	if out == nil {
		out = &outbound{}
		w.outs[p] = out
	}
	if w.group.Err() != nil || w.flushing || len(out.queue) >= packetQueue {
		return now, nil
	}
	out.queue = append(out.queue, b)
	if !out.sending {
		out.sending = true
		w.group.Go(func() { w.send(p, out) })
	}
	return now, nil
}

// substitute returns a random connected member, or p if no member is connected.
func (w *streamTransport) substitute(p peer.ID) peer.ID {
	peers := w.host.Network().Peers()
	for _, i := range rand.Perm(len(peers)) {
		if w.isMember(peers[i]) {
			return peers[i]
		}
	}
	return p
}

// send writes the packets queued for p, and returns when the queue is empty.
func (w *streamTransport) send(p peer.ID, out *outbound) {
	for {
		w.mu.Lock()
		batch := out.queue
		out.queue = nil
		if closed := w.group.Err() != nil; len(batch) == 0 || closed {
			out.sending = false
			out.used = time.Now()
			if out.stream == nil || closed {
				delete(w.outs, p)
			}
			w.mu.Unlock()
			return
		}
		w.mu.Unlock()
		fresh := out.stream == nil
		err := w.write(p, out, batch)
		if err != nil && (!fresh || errors.Is(err, auth.ErrConnected)) {
			err = w.write(p, out, batch) // the stream may have died long ago
		}
		if err != nil {
			w.log.Debug("packets lost", "to", p, "packets", len(batch), "err", err)
		}
	}
}

// write sends a batch on the peer's stream, opening it first where needed.
func (w *streamTransport) write(p peer.ID, out *outbound, batch [][]byte) error {
	var frames []byte
	if out.stream == nil {
		ctx, cancel := context.WithTimeout(w.group.Context(), link.DialTimeout)
		w.awaitPeerDial(ctx, p)
		s, err := w.host.NewStream(ctx, p, protocol.GossipProtocol)
		cancel()
		if err != nil {
			return err
		}
		out.stream = s
		frames = append(frames, packetsFollow)
	}
	for _, b := range batch {
		frames = append(binary.BigEndian.AppendUint16(frames, uint16(len(b))), b...)
	}
	err := out.stream.SetWriteDeadline(time.Now().Add(writeTimeout))
	if err == nil {
		_, err = out.stream.Write(frames)
	}
	if err != nil {
		_ = out.stream.Reset()
		out.stream = nil
	}
	return err
}

// awaitPeerDial briefly lets the peer with the lower ID dial first, so that the two end up with one
// connection.
func (w *streamTransport) awaitPeerDial(ctx context.Context, p peer.ID) {
	if w.host.ID() < p {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, w.dialDelay)
	defer cancel()
	lifetime.Poll(ctx, dialPoll, func() bool { return w.host.Network().Connectedness(p) == network.Connected })
}

// accept handles an inbound stream.
func (w *streamTransport) accept(s network.Stream) {
	var kind [1]byte
	err := s.SetReadDeadline(time.Now().Add(writeTimeout))
	if err == nil {
		_, err = io.ReadFull(s, kind[:])
	}
	if err == nil {
		err = s.SetReadDeadline(time.Time{})
	}
	p := s.Conn().RemotePeer()
	switch {
	case err != nil || !w.isMember(p):
		_ = s.Reset()
	case kind[0] == packetsFollow:
		w.receive(s, p)
	case kind[0] == streamFollows:
		select {
		case w.streams <- streamConn{s}:
		case <-w.group.Context().Done():
			_ = s.Reset()
		}
	default:
		_ = s.Reset()
	}
}

// receive hands the packets of one stream to memberlist, until it ends.
func (w *streamTransport) receive(s network.Stream, p peer.ID) {
	stop := context.AfterFunc(w.group.Context(), func() { _ = s.Reset() })
	defer stop()
	defer func() { _ = s.Reset() }()
	for {
		var head [2]byte
		if _, err := io.ReadFull(s, head[:]); err != nil {
			return
		}
		n := binary.BigEndian.Uint16(head[:])
		if n > maxPacket {
			w.log.Warn("packet too long", "from", p, "bytes", n)
			return
		}
		b := make([]byte, n)
		if _, err := io.ReadFull(s, b); err != nil {
			return
		}
		w.onPacket(p)
		if w.onReceive != nil {
			w.onReceive(p, splitPacket(b), time.Now())
		}
		w.deliver(p, b)
	}
}

// deliver passes a packet to memberlist, or drops it if the inbox is full.
func (w *streamTransport) deliver(p peer.ID, b []byte) {
	select {
	case w.packets <- &memberlist.Packet{Buf: b, From: address(p), Timestamp: time.Now()}:
	default:
	}
}

// DialAddressTimeout opens a stream for one of memberlist's exchanges.
func (w *streamTransport) DialAddressTimeout(addr memberlist.Address, timeout time.Duration) (net.Conn, error) {
	p, err := peer.Decode(addr.Name)
	if err != nil {
		return nil, fmt.Errorf("opening a stream to member %q: %w", addr.Name, err)
	}
	ctx, cancel := context.WithTimeout(w.group.Context(), timeout)
	defer cancel()
	s, err := w.host.NewStream(ctx, p, protocol.GossipProtocol)
	if err != nil {
		return nil, fmt.Errorf("opening a stream to %s: %w", p, err)
	}
	err = s.SetDeadline(time.Now().Add(timeout))
	if err == nil {
		_, err = s.Write([]byte{streamFollows})
	}
	if err != nil {
		_ = s.Reset()
		return nil, fmt.Errorf("opening a stream to %s: %w", p, err)
	}
	return streamConn{s}, nil
}

// closeIdle resets streams that have been unused for w.idleTimeout. It does not wait for any peer. A
// graceful close would wait for the peer's protocol negotiation, which a hung peer never sends.
func (w *streamTransport) closeIdle(now time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for p, out := range w.outs {
		if out.sending || now.Sub(out.used) <= w.idleTimeout {
			continue
		}
		delete(w.outs, p)
		if w.group.Err() == nil {
			w.group.Go(func() { _ = out.stream.Reset() })
		}
	}
}

// flush sends the queued packets, refuses further ones, and waits until the peers have read them or
// ctx is done. Data that has arrived but is unread is lost when the connection closes.
func (w *streamTransport) flush(ctx context.Context) {
	if !lifetime.Poll(ctx, 5*time.Millisecond, w.idle) {
		return
	}
	w.mu.Lock()
	w.flushing = true
	var wg sync.WaitGroup
	for _, out := range w.outs {
		if out.sending || out.stream == nil {
			continue
		}
		wg.Go(func() {
			stop := context.AfterFunc(ctx, func() { _ = out.stream.Reset() })
			defer stop()
			if out.stream.CloseWrite() == nil {
				_, _ = out.stream.Read(make([]byte, 1)) // the peer resets the stream when it has read everything
			}
		})
	}
	w.mu.Unlock()
	wg.Wait()
}

func (w *streamTransport) idle() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, out := range w.outs {
		if out.sending {
			return false
		}
	}
	return true
}

// errShutdown aborts the probes that memberlist starts during shutdown.
var errShutdown = errors.New("the transport is shut down")

// Shutdown ends all streams and waits for their goroutines.
func (w *streamTransport) Shutdown() error {
	defer w.ackPending()
	w.mu.Lock()
	w.group.Stop()
	w.mu.Unlock()
	w.stopServing()
	w.group.Wait()
	w.mu.Lock()
	defer w.mu.Unlock()
	for p, out := range w.outs {
		if out.stream != nil {
			_ = out.stream.Reset()
		}
		delete(w.outs, p)
	}
	return nil
}

func (w *streamTransport) PacketCh() <-chan *memberlist.Packet { return w.packets }

func (w *streamTransport) StreamCh() <-chan net.Conn { return w.streams }

// FinalAdvertiseAddr returns the dummy address that all members share.
func (w *streamTransport) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return net.ParseIP(dummyIP), dummyPort, nil
}

// WriteTo drops the packet, because addresses are meaningless here.
func (w *streamTransport) WriteTo([]byte, string) (time.Time, error) { return time.Now(), nil }

// DialTimeout fails, because addresses are meaningless here.
func (w *streamTransport) DialTimeout(addr string, _ time.Duration) (net.Conn, error) {
	return nil, fmt.Errorf("dialing %s: members are addressed by name", addr)
}

// streamConn adapts a stream to net.Conn.
type streamConn struct{ network.Stream }

func (t streamConn) LocalAddr() net.Addr  { return address(t.Conn().LocalPeer()) }
func (t streamConn) RemoteAddr() net.Addr { return address(t.Conn().RemotePeer()) }

// address adapts a peer ID to net.Addr.
type address peer.ID

func (a address) Network() string { return "libp2p" }
func (a address) String() string  { return peer.ID(a).String() }
