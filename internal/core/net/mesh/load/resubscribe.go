package load

import (
	"slices"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/event"
	"github.com/libp2p/go-libp2p/core/network"
)

// When its stream to a connected peer breaks, gossipsub forgets the peer's subscriptions, and after
// the fifth time it opens no new stream. Only a new connection would repair either, and until then
// the peer gets no reports from this node. Streams break like this when one of two connections
// closes, and while a duplicate of this node runs.

// reannounceInterval is how often gossipsub is reminded of members that it has given up on.
const reannounceInterval = 5 * time.Second

// resubscribe adds a subscription to an incoming frame. There is only one topic, so every sender
// subscribes to it.
func (g *Gossip) resubscribe(rpc *pubsub.RPC) {
	if len(rpc.Subscriptions) == 0 {
		subscribe := true
		rpc.Subscriptions = []*pb.RPC_SubOpts{{Subscribe: &subscribe, Topicid: &g.topicName}}
	}
}

// reannouncePeers tells gossipsub about connected members that it does not talk to, as if they had
// just begun to support its protocols.
func (g *Gossip) reannouncePeers() {
	emitter, err := g.host.EventBus().Emitter(new(event.EvtPeerProtocolsUpdated))
	if err != nil {
		g.cfg.Logger.Debug("failed to reannounce peers to gossipsub", "err", err)
		return
	}
	defer emitter.Close()
	known := g.topic.ListPeers()
	for _, p := range g.cfg.Members.Live() {
		if !slices.Contains(known, p) && g.host.Network().Connectedness(p) == network.Connected {
			_ = emitter.Emit(event.EvtPeerProtocolsUpdated{Peer: p, Added: pubsub.GossipSubDefaultProtocols}) // fails only after the emitter is closed
		}
	}
}
