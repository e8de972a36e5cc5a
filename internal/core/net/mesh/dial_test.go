package mesh

import (
	"context"
	"sync"
	"testing"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/net/mesh/meshtest"
)

// TestSimultaneousDialsLeaveOneConnection makes two nodes dial each other at once, repeatedly.
func TestSimultaneousDialsLeaveOneConnection(t *testing.T) {
	t.Parallel()
	a, b := pair(t)
	at := func(m *testNode) peer.AddrInfo {
		return peer.AddrInfo{ID: m.ID(), Addrs: m.host.Network().ListenAddresses()}
	}
	for range 20 {
		var both sync.WaitGroup
		for _, m := range []*testNode{a, b} {
			both.Go(func() { _ = m.host.Network().ClosePeer(at(otherOf(m, a, b)).ID) })
		}
		both.Wait()
		for _, m := range []*testNode{a, b} {
			both.Go(func() { _ = m.host.Connect(context.Background(), at(otherOf(m, a, b))) })
		}
		both.Wait()
		meshtest.Await(t, "they are connected", func() bool {
			return a.host.Network().Connectedness(b.ID()) == network.Connected && b.host.Network().Connectedness(a.ID()) == network.Connected
		})
		if n, m := len(a.host.Network().ConnsToPeer(b.ID())), len(b.host.Network().ConnsToPeer(a.ID())); n != 1 || m != 1 {
			t.Fatalf("%d and %d connections are left", n, m)
		}
	}
}

func otherOf(m, a, b *testNode) *testNode {
	if m == a {
		return b
	}
	return a
}
