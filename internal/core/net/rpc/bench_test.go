package rpc

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/net/mesh/meshtest"
	"github.com/meshnode/meshnode/protocol"
)

// BenchmarkSmallCall measures both ends of a small RPC, over TLS on loopback.
func BenchmarkSmallCall(b *testing.B) {
	for _, callers := range []int{1, 32} {
		b.Run(fmt.Sprint("callers=", callers), func(b *testing.B) {
			here, there := twoHosts(b)
			from, to := New(Config{Host: here}), New(Config{Host: there})
			defer from.Close()
			defer to.Close()
			Handle(to, protocol.HeldCall, func(context.Context, peer.ID, *protocol.Held) (*protocol.HeldAnswer, error) {
				return &protocol.HeldAnswer{Held: []bool{true}}, nil
			})
			to.Start()
			meshtest.Await(b, "the peer to list its protocols", func() bool {
				listed, _ := here.Peerstore().SupportsProtocols(there.ID(), protocol.CallProtocol2)
				return len(listed) > 0
			})
			q := &protocol.Held{Roots: []protocol.CID{EmptyBlock}}

			b.ReportAllocs()
			b.ResetTimer()
			var started atomic.Int64
			var wg sync.WaitGroup
			for range callers {
				wg.Go(func() {
					for started.Add(1) <= int64(b.N) {
						if _, err := Ask(b.Context(), from, there.ID(), protocol.HeldCall, q, testTimeout); err != nil {
							b.Error(err)
							return
						}
					}
				})
			}
			wg.Wait()
			b.StopTimer()
		})
	}
}
