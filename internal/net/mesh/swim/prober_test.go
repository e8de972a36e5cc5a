package swim

import (
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/net/mesh/view"
)

// connections is a network with the given peers.
type connections struct {
	network.Network
	peers []peer.ID
}

func (c connections) Peers() []peer.ID { return c.peers }

// TestVerdictOfOthersStartsSweep covers a node that hears of one member that a partition has cut off, and
// misses the gossip about another.
func TestVerdictOfOthersStartsSweep(t *testing.T) {
	const declared, missed = peer.ID("declared"), peer.ID("missed")
	everyone := func(peer.ID) bool { return true }
	r := New(Config{Self: "self", View: view.New("self", everyone), Activity: &Activities{}}).prober
	r.net = connections{peers: []peer.ID{declared, missed}}
	r.send = func(peer.ID, []byte) {}

	deadline := r.lastChance(declared, time.Now())
	if r.watches[missed] != nil {
		t.Error("a verdict that may be outdated started a sweep")
	}
	r.lastChance(declared, deadline)
	if r.watches[missed] == nil {
		t.Error("the other member is not watched")
	}
}
