//go:build e2e

package mesh

import (
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	libp2pproto "github.com/libp2p/go-libp2p/core/protocol"

	"github.com/meshnode/meshnode/internal/core/net/mesh/meshtest"
	"github.com/meshnode/meshnode/internal/core/net/mesh/view"
)

// TestManyStreams checks that a node accepts as many streams as its peers may open, and refuses
// excess streams without closing the connection.
func TestManyStreams(t *testing.T) {
	t.Parallel()
	const held = libp2pproto.ID("/test/held")
	nodes := grow(t, 4)
	first := nodes[0]
	var taken atomic.Int64
	first.Host().SetStreamHandler(held, func(s network.Stream) { taken.Add(1) })
	open := func(n *testNode) error {
		s, err := n.Host().NewStream(t.Context(), first.ID(), held)
		if err == nil {
			_, err = s.Write([]byte{1}) // a stream opens lazily, on the first write
		}
		return err
	}
	const each = 900
	for _, n := range nodes[1:] {
		for i := range each {
			if err := open(n); err != nil {
				t.Fatalf("stream %d: %v", i, err)
			}
		}
	}
	meshtest.Await(t, "all streams to arrive", func() bool { return taken.Load() == 3*each })
	before := nodes[1].Host().Network().ConnsToPeer(first.ID())
	for range maxPeerStreams - each + 100 {
		_ = open(nodes[1]) // the last ones are refused
	}
	after := nodes[1].Host().Network().ConnsToPeer(first.ID())
	if len(before) == 0 || len(after) == 0 || before[0].ID() != after[0].ID() {
		t.Errorf("the connection ended: before %v, after %v", before, after)
	}
}

func TestTwelveNodesAndDeath(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := grow(t, 12)
		victim := nodes[5]
		rest := slices.Concat(nodes[:5], nodes[6:])
		began := time.Now()
		victim.Kill()
		awaitAlive(t, 11, rest...)
		t.Logf("unnoticed for %v", time.Since(began))
		for _, r := range rest {
			if slices.Contains(r.Alive(), victim.ID()) {
				t.Errorf("%s still counts the victim", r.ID())
			}
			meshtest.Await(t, "death", func() bool { return stateOf(r, victim.ID()) == view.StateDead })
		}
		t.Logf("all say dead after %v", time.Since(began))
	})
}
