package relay

import (
	"context"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	libp2pproto "github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/proto"

	"github.com/meshnode/meshnode/internal/core/net/mesh/link"
	"github.com/meshnode/meshnode/protocol"
)

// routeRequest asks a member whether it can open a circuit to Target.
type routeRequest struct {
	_      struct{} `cbor:",toarray"`
	Target []byte
}

type routeResponse struct {
	_         struct{} `cbor:",toarray"`
	Connected bool
	Relays    uint8 // on the member's own connection to the target; 0 if that is direct
}

func (s *Server) serveRoute(stream network.Stream) {
	defer func() { _ = stream.Reset() }() // a no-op after Close
	if !s.cfg.IsMember(stream.Conn().RemotePeer()) {
		return
	}
	_ = stream.SetDeadline(time.Now().Add(setupTimeout))
	var request routeRequest
	if link.ReadMessage(stream, &request) != nil {
		return
	}
	var response routeResponse
	target := peer.ID(request.Target)
	conn := link.ShortestConn(s.cfg.Host.Network(), target)
	if conn != nil && Supports(s.cfg.Host, target, proto.ProtoIDv2Stop) {
		response = routeResponse{Connected: true, Relays: uint8(len(link.RelaysOf(conn.RemoteMultiaddr())))}
	}
	if link.WriteMessage(stream, response) == nil {
		_ = stream.Close()
	}
}

// offer is a member's answer to whether it can relay to a target.
type offer struct {
	relay     peer.ID
	connected bool
	// detour counts the further relays that are known to be on the member's connections to the two
	// ends. It is 0 if both are direct.
	detour int
}

// requestOffer asks a connected member whether it reaches the target.
func requestOffer(ctx context.Context, h host.Host, relay, target peer.ID, timeout time.Duration) offer {
	conn := link.ShortestConn(h.Network(), relay)
	if conn == nil {
		return offer{relay: relay}
	}
	near := len(link.RelaysOf(conn.RemoteMultiaddr()))
	var response routeResponse
	err := link.Exchange(ctx, h, relay, protocol.RouteProtocol, timeout, func(s network.Stream) error {
		return link.Ask(s, routeRequest{Target: []byte(target)}, &response)
	})
	return offer{relay: relay, connected: err == nil && response.Connected, detour: near + int(response.Relays)}
}

// Supports reports whether p has said that it speaks a protocol.
func Supports(h host.Host, p peer.ID, id libp2pproto.ID) bool {
	known, err := h.Peerstore().SupportsProtocols(p, id)
	return err == nil && len(known) > 0
}

// Carriers returns the members that relay a connection of this node now.
func Carriers(net network.Network) map[peer.ID]bool {
	out := map[peer.ID]bool{}
	for _, c := range net.Conns() {
		for _, p := range link.RelaysOf(c.RemoteMultiaddr()) {
			out[p] = true
		}
	}
	return out
}
