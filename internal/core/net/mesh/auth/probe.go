package auth

import (
	"context"
	"fmt"
	"net"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	libp2pproto "github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/core/sec"
	"github.com/multiformats/go-multistream"

	"github.com/meshnode/meshnode/protocol"
)

// The releases up to 0.5.0 all say probedVersion in their hello, but only those from 0.4.0 on serve
// protocol.MarkProtocol. So the gate asks such a peer for that protocol, on a connection that has its
// muxer but that the host does not have yet. Nothing else is exchanged before the peer has answered.
// A node that probes answers no probe meanwhile, which is why its own hello has a higher version.

// unprovenConn is an admitted connection to a peer of probedVersion.
type unprovenConn struct {
	sec.SecureConn
	process string // see peerConn
}

// Probing returns a multiplexer like inner that fails the connections to unsupported releases. A host that
// admits peers through g must use it.
func (g *Gate) Probing(inner network.Multiplexer) network.Multiplexer {
	return probingMuxer{inner: inner, gate: g}
}

type probingMuxer struct {
	inner network.Multiplexer
	gate  *Gate
}

// NewConn implements network.Multiplexer.
func (m probingMuxer) NewConn(c net.Conn, server bool, scope network.PeerScope) (network.MuxedConn, error) {
	unproven, ok := c.(*unprovenConn)
	if !ok {
		return m.inner.NewConn(c, server, scope)
	}
	muxed, err := m.inner.NewConn(unproven.SecureConn, server, scope)
	if err != nil {
		return nil, err
	}

	p := unproven.RemotePeer()
	supported, err := probe(muxed)
	if supported {
		m.gate.legacy.forget(p)
		return muxed, nil
	}
	if err == nil {
		m.gate.noteOlder(p, unproven.process)
		err = refusedAsOlder(p)
	}
	m.gate.races.established(p) // the peer's next dial need not wait for this connection
	_ = muxed.Close()
	return nil, err
}

// probe reports whether the peer runs a supported release. It fails if that cannot be told.
//
// A supported node serves marks from before it listens, but stops doing so shortly before it closes its
// connections. By then it no longer serves protocol.RegionProtocol either, which the unsupported releases
// have too. So only a peer that lacks the first protocol, and then has the second, is unsupported.
func probe(conn network.MuxedConn) (supported bool, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), handshakeTimeout)
	defer cancel()
	s, err := conn.OpenStream(ctx)
	if err != nil {
		return false, fmt.Errorf("asking for the peer's release: %w", err)
	}
	defer func() { _ = s.Reset() }()
	if err := s.SetDeadline(time.Now().Add(handshakeTimeout)); err != nil {
		return false, fmt.Errorf("asking for the peer's release: %w", err)
	}

	served, err := multistream.SelectOneOf([]libp2pproto.ID{protocol.MarkProtocol, protocol.RegionProtocol}, s)
	if err != nil {
		return false, fmt.Errorf("asking for the release of a peer that may be starting or stopping: %w", err)
	}
	return served == protocol.MarkProtocol, nil
}
