package node

import (
	"slices"
	"testing"

	"github.com/meshnode/meshnode/internal/core/net/mesh/view"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// TestPeerLive checks that package api understands the doubts that package mesh reports.
func TestPeerLive(t *testing.T) {
	for doubt, want := range map[string]bool{view.DoubtProbes: true, view.DoubtConnection: false} {
		if got := (Peer{State: Suspect, Doubt: doubt}).Live(); got != want {
			t.Errorf("with doubt %q, Live returned %t, want %t", doubt, got, want)
		}
	}
}

// TestGossipCarriesCapabilities checks that a node learns what another can run from load reports
// alone, without the responses to its RPCs.
func TestGossipCarriesCapabilities(t *testing.T) {
	t.Parallel()
	first := startNode(t, nil, Config{})
	second := startNode(t, first, Config{Slots: 3, Memory: 5 << 30, Labels: []string{"gpu"}})
	block := []byte("block")
	must(t, second.core.Store.Put(t.Context(), protocol.NewCID(protocol.CodecRaw, block), block))
	// A report from an earlier run replaces whatever the second node has said directly, and is ignored.
	forgetResponses := func() { first.core.Cluster.SetCapabilities(second.ID(), second.core.Mesh.Boot()+2, protocol.Needs{}) }
	var p Peer
	waitFor(t, "a load report and a heartbeat of the second node arrive", func() bool {
		forgetResponses()
		peers := first.Peers()
		if i := slices.IndexFunc(peers, func(p Peer) bool { return p.ID == second.ID() }); i >= 0 {
			p = peers[i]
		}
		return p.Memory == 5<<30 && p.Blocks > 0 && p.Latency > 0
	})
	has := second.core.Cluster.Capabilities()
	if p.FreeMemory != 5<<30 || p.FreeDisk <= 0 || p.Bytes <= 0 || p.Slots != 3 || !slices.Equal(p.Labels, []string{"gpu"}) ||
		!slices.Equal(p.Kinds, has.Kinds) || !slices.Equal(p.Funcs, has.Funcs) {
		t.Errorf("the first node sees the second as %+v", p)
	}
	forgetResponses()
	nodes := first.core.Cluster.Nodes()
	i := slices.IndexFunc(nodes, func(n scheduler.Node) bool { return n.ID == second.ID() })
	if i < 0 || nodes[i].Can(protocol.Needs{Kinds: []protocol.ProgramKind{protocol.Func}, Funcs: has.Funcs, Labels: []string{"gpu"}, Memory: 4 << 30}) != "" {
		t.Errorf("coordinators on the first node see %+v", nodes)
	}
	if n := first.Status().GossipBytes; n <= 0 {
		t.Errorf("received %d bytes of gossip", n)
	}
}
