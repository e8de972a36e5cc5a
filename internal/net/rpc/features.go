package rpc

import (
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	libp2p "github.com/libp2p/go-libp2p/core/protocol"
)

// List adds a protocol without streams to those that this node tells its peers about. It marks a
// feature that earlier releases lack. List must be called before Start.
func (w *Wire) List(id libp2p.ID) { w.streams[id] = func(s network.Stream) { _ = s.Reset() } }

// Lists reports whether a peer is known to support a protocol.
func (w *Wire) Lists(p peer.ID, id libp2p.ID) bool {
	supported, err := w.cfg.Host.Peerstore().SupportsProtocols(p, id)
	return err == nil && len(supported) > 0
}
