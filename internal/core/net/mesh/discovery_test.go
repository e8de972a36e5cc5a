package mesh

import (
	"crypto/sha256"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/net/mesh/meshtest"
)

// hostInHalf returns a host whose position in the DHT's key space begins with the given bit.
func hostInHalf(sim *meshtest.Net, bit byte) host.Host {
	for {
		h := sim.NewHost()
		if sha256.Sum256([]byte(h.ID()))[0]>>7 == bit {
			return h
		}
	}
}

// TestRoutingTableSettles puts one peer in a node's half of the key space and all others in the
// opposite half, where they compete for one bucket. The node must stop probing them.
func TestRoutingTableSettles(t *testing.T) {
	t.Parallel()
	for _, far := range []int{9, 10, 11, 12} { // one more than fits in a bucket of 8 to 11
		t.Run(fmt.Sprint(far), func(t *testing.T) {
			meshtest.Simulate(t, func(t *testing.T, sim *meshtest.Net) {
				const maxProbes = 1000 // ends a livelock
				var probes atomic.Int64
				serve := func(h host.Host, member func(peer.ID) bool) (tableSize func() int) {
					d, err := newDHT(h, member, false)
					if err != nil {
						t.Fatal(err)
					}
					t.Cleanup(func() { _ = d.Close() })
					return d.RoutingTable().Size
				}
				self := hostInHalf(sim, 0)
				tableSize := serve(self, func(peer.ID) bool { return probes.Add(1) < maxProbes })
				for i := range 1 + far {
					other := hostInHalf(sim, byte(min(i, 1)))
					serve(other, func(p peer.ID) bool { return p == self.ID() })
					sim.ConnectDirectly(self, other)
				}
				time.Sleep(time.Minute) // of virtual time
				if got, want := tableSize(), 1+min(far, tableBucket); got != want || probes.Load() >= maxProbes {
					t.Errorf("after %d probes, the table has %d peers; want few probes and %d peers", probes.Load(), got, want)
				}
			})
		})
	}
}
