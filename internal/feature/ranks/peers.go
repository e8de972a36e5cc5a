package ranks

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/internal/core/net/mesh/view"
	"github.com/meshnode/meshnode/internal/core/net/pipes"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
)

// Peers is a node's view of the others.
type Peers interface {
	ID() peer.ID
	NameOf(peer.ID) string
	Exited(peer.ID) bool
	// IsAway reports whether the failure detector has given up on a node.
	IsAway(peer.ID) bool
	HasRole(id peer.ID, role string) bool
	// Route describes the connection to a node. The round trip is 0 if it is unknown.
	Route(peer.ID) (relayed bool, roundTrip time.Duration)
	Dial(context.Context, peer.ID) (Stream, error)
	Ask(context.Context, peer.ID, Request) (*Response, error)
}

// redialEvery is the pause between attempts to reach a node during an outage.
const redialEvery = 250 * time.Millisecond

// dial opens a stream. Like an open one, it outlasts an outage that is shorter than protocol.Grace.
func dial(ctx context.Context, peers Peers, to peer.ID) (stream Stream, err error) {
	ctx, cancel := context.WithTimeout(ctx, protocol.Grace)
	defer cancel()
	lifetime.Poll(ctx, redialEvery, func() bool {
		stream, err = peers.Dial(ctx, to)
		return err == nil || peers.Exited(to)
	})
	return stream, err
}

// Listen connects a Service to the mesh, and sets its Peers. It must be called before the wire starts.
func (s *Service) Listen(c *cluster.Cluster, group *lifetime.Group) {
	endpoint := pipes.Listen(c, group, Protocol, func(stream pipes.Stream) {
		if leave, ok := group.Enter(); ok { // otherwise the endpoint aborts the stream
			defer leave()
			s.Serve(group.Context(), stream)
		}
	})
	rpc.Handle(c.Wire, Call, s.Describe)
	s.Peers = meshPeers{c, endpoint}
}

// meshPeers implements Peers.
type meshPeers struct {
	*cluster.Cluster
	endpoint *pipes.Endpoint
}

func (p meshPeers) NameOf(id peer.ID) string {
	return cmp.Or(p.member(id).Name, id.String())
}

func (p meshPeers) IsAway(id peer.ID) bool {
	isWatched := p.member(id).ID != "" // a node of another region is not
	return isWatched && !slices.Contains(p.Alive(), id)
}

// member returns the zero value for an unknown node.
func (p meshPeers) member(id peer.ID) view.Member {
	for _, m := range p.Members() {
		if m.ID == id {
			return m
		}
	}
	return view.Member{}
}

func (p meshPeers) Route(id peer.ID) (relayed bool, roundTrip time.Duration) {
	return p.Link(id).Kind == api.LinkRelayed, p.member(id).RTT
}

func (p meshPeers) Dial(ctx context.Context, to peer.ID) (Stream, error) {
	return p.endpoint.Dial(ctx, to)
}

func (p meshPeers) Ask(ctx context.Context, to peer.ID, q Request) (*Response, error) {
	return rpc.Ask(ctx, p.Wire, to, Call, &q, cluster.BroadcastWait)
}
