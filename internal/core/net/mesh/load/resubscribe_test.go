package load

import (
	"strings"
	"testing"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/network"

	"github.com/meshnode/meshnode/internal/core/net/mesh/link"
	"github.com/meshnode/meshnode/internal/core/net/mesh/meshtest"
)

// TestGossipSurvivesBrokenStreams resets a stream between two connected nodes, once and then until
// gossipsub gives up on the peer.
func TestGossipSurvivesBrokenStreams(t *testing.T) {
	t.Parallel()
	for name, times := range map[string]int{"once": 1, "often": pubsub.MaxBackoffAttempts + 1} {
		t.Run(name, func(t *testing.T) {
			meshtest.Simulate(t, func(t *testing.T, sim *meshtest.Net) {
				all := gossipers(t, sim, 2, nil)
				sender, receiver := all[0], all[1]
				broken := map[string]bool{}
				for range times {
					meshtest.Await(t, "a stream to break", func() bool { return breakStream(receiver, broken) })
				}
				round := 0
				meshtest.Await(t, "the load", func() bool {
					round++
					for _, g := range all {
						g.Announce(Load{Queued: round})
					}
					return loadAt(receiver, sender.cfg.Self).Queued > 1
				})
			})
		})
	}
}

// breakStream resets an inbound gossip stream of g that is not broken yet, if there is one.
func breakStream(g *Gossip, broken map[string]bool) bool {
	for _, c := range g.host.Network().Conns() {
		for _, s := range c.GetStreams() {
			if !broken[s.ID()] && s.Stat().Direction == network.DirInbound && strings.HasPrefix(string(s.Protocol()), link.GossipsubPrefix) {
				broken[s.ID()] = true
				return s.Reset() == nil
			}
		}
	}
	return false
}
