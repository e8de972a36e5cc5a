package mesh

import (
	"net"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/p2p/muxer/yamux"

	"github.com/meshnode/meshnode/internal/core/net/tcphost"
)

// Stream windows are sized from yamux's last round-trip measurement. If the path gets longer, as
// when a laptop on a VPN leaves the office, a stream carries as little as 256 KiB per round trip until the
// next measurement. But each measurement costs two idle nodes three packets, so only a few connections
// of a node measure often. In a small mesh that is all of them.
const (
	frequentRTTConns    = 4
	frequentRTTInterval = time.Minute
	rareRTTInterval     = 10 * time.Minute
)

// keepaliveInterval is how long a connection may be silent before it is tested. NATs forget an idle
// connection after four minutes at the earliest.
const keepaliveInterval = 2 * time.Minute

// muxer is libp2p's yamux with a short send queue, windows that fill a long link, and longer intervals
// for its own messages.
type muxer struct {
	sharedProcess bool // no connection measures often, because many nodes share this process

	mu       sync.Mutex
	frequent []network.MuxedConn
}

// NewConn implements network.Multiplexer.
func (m *muxer) NewConn(c net.Conn, server bool, scope network.PeerScope) (network.MuxedConn, error) {
	return tcphost.ShortQueue(c, func(c net.Conn) (network.MuxedConn, error) { return m.newYamux(c, server, scope) })
}

func (m *muxer) newYamux(c net.Conn, server bool, scope network.PeerScope) (network.MuxedConn, error) {
	m.mu.Lock()
	defer m.mu.Unlock() // yamux has no handshake, so nothing here waits for the peer
	m.frequent = slices.DeleteFunc(m.frequent, network.MuxedConn.IsClosed)
	t := *yamux.DefaultTransport
	t.KeepAliveInterval = keepaliveInterval
	if m.sharedProcess || len(m.frequent) == frequentRTTConns {
		t.MeasureRTTInterval = rareRTTInterval
		return tcphost.Yamux(t, c, server, scope)
	}
	t.MeasureRTTInterval = frequentRTTInterval
	muxed, err := tcphost.Yamux(t, c, server, scope)
	if err == nil {
		m.frequent = append(m.frequent, muxed)
	}
	return muxed, err
}
