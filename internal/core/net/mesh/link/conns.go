package link

import (
	"context"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

const (
	// DialTimeout bounds a dial and its handshakes. They take seconds on an overloaded machine, and
	// aborting one halfway only adds to the load.
	DialTimeout = 15 * time.Second

	// GossipsubPrefix is the prefix of the gossipsub protocol IDs.
	GossipsubPrefix = "/meshsub/"
)

// HasWork reports whether closing c would interrupt something. Every open stream counts, even one
// whose protocol is unknown or not yet negotiated, except for the background streams.
func HasWork(c network.Conn) bool {
	return slices.ContainsFunc(c.GetStreams(), func(s network.Stream) bool {
		return !isBackground(string(s.Protocol()))
	})
}

// isBackground reports whether a protocol keeps its streams open for as long as the connection
// lasts and reopens them when they break: the failure detector, the duplicate detector, gossipsub and
// the DHT.
func isBackground(id string) bool {
	if id == protocol.GossipProtocol || id == protocol.RollProtocol {
		return true
	}
	return strings.HasPrefix(id, GossipsubPrefix) || strings.HasPrefix(id, protocol.DHTPrefix+"/kad/")
}

// DirectConn returns an open connection to p that is not relayed, or nil.
func DirectConn(net network.Network, p peer.ID) network.Conn {
	for _, c := range net.ConnsToPeer(p) {
		if !IsRelayed(c.RemoteMultiaddr()) && !c.IsClosed() {
			return c
		}
	}
	return nil
}

// ShortestConn returns the open connection to p that has the fewest relays, or nil.
func ShortestConn(net network.Network, p peer.ID) network.Conn {
	open := slices.DeleteFunc(net.ConnsToPeer(p), network.Conn.IsClosed)
	if len(open) == 0 {
		return nil
	}
	return slices.MinFunc(open, func(a, b network.Conn) int {
		return len(RelaysOf(a.RemoteMultiaddr())) - len(RelaysOf(b.RemoteMultiaddr()))
	})
}

// RoundTrip returns once the peer has received everything written to c, and has answered. The muxer
// preserves order, so the first byte of the peer's protocol negotiation on a new stream proves that.
func RoundTrip(ctx context.Context, c network.Conn, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	s, err := c.NewStream(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = s.Reset() }()
	stop := context.AfterFunc(ctx, func() { _ = s.Reset() })
	defer stop()
	_, err = io.ReadFull(s, make([]byte, 1))
	return err
}
