package dial

import (
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/net/mesh/link"
	"github.com/meshnode/meshnode/internal/core/net/tcphost"
)

// LinkOf describes the route of a connection, which may be nil.
func LinkOf(c network.Conn) api.Link {
	if c == nil {
		return api.Link{Kind: api.LinkNone}
	}
	if relays := link.RelaysOf(c.RemoteMultiaddr()); len(relays) > 0 {
		return api.Link{Kind: api.LinkRelayed, Relays: relays}
	}
	if proxy := tcphost.ProxyOf(c); proxy != "" {
		return api.Link{Kind: api.LinkProxied, Proxy: proxy}
	}
	return api.Link{Kind: api.LinkDirect}
}

// Link describes this node's connection to p, or why it is missing.
func (k *Dialer) Link(p peer.ID) api.Link {
	l := LinkOf(link.ShortestConn(k.net, p))
	if f := k.LastFailure(p); f != nil && l.Kind == api.LinkNone {
		l.Cause = string(f.Cause)
	}
	return l
}
