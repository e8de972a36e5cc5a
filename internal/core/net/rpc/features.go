package rpc

import (
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	libp2p "github.com/libp2p/go-libp2p/core/protocol"

	"github.com/meshnode/meshnode/protocol"
)

// Announce lists the protocol of a feature that has no streams. It must be called before Start.
func (w *Wire) Announce(f protocol.Feature) { w.List(f.Protocol()) }

// List makes peers see a protocol that has no streams. It must be called before Start.
func (w *Wire) List(id libp2p.ID) {
	w.streams[id] = func(s network.Stream) { _ = s.Reset() }
}

// Has reports whether a peer has listed the protocol of a feature.
func (w *Wire) Has(p peer.ID, f protocol.Feature) bool {
	return protocol.ByProtocols(w.cfg.Host.Peerstore(), p).Has(f)
}

// Identified reports whether a peer has listed its protocols, so that it lacks the features that Has denies.
func (w *Wire) Identified(p peer.ID) bool {
	listed, err := w.cfg.Host.Peerstore().SupportsProtocols(p, protocol.CallProtocol)
	return err == nil && len(listed) > 0
}
