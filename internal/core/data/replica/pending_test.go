package replica_test

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

func TestReaderLocatesOnlyWhatItNeeds(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		var calls, asked atomic.Int64 // of a node that holds nothing
		_, nodes := start(t, 3, func(n *node) {
			if n.Index < 2 {
				n.Serve()
				return
			}
			rpc.Handle(n.Wire, protocol.HeldCall, func(_ context.Context, _ peer.ID, q *protocol.Held) (*protocol.HeldAnswer, error) {
				all := slices.Concat(q.Roots, q.Blocks)
				if !slices.Contains(all, rpc.EmptyBlock) {
					calls.Add(1)
					asked.Add(int64(len(all)))
				}
				return &protocol.HeldAnswer{Held: make([]bool, len(all))}, nil
			})
		})
		leaves := make([]protocol.CID, 100)
		for i := range leaves {
			leaves[i] = nodes[i%2].Write(fmt.Sprint("leaf ", i))
		}
		root, _, err := storage.PutDoc(t.Context(), nodes[1].Store, leaves)
		must(t, err)

		for _, c := range []struct {
			name         string
			start, end   int
			calls, asked int64
		}{
			{"a local leaf", 10, 11, 0, 0},
			{"a few leaves", 10, 14, 2, 2},
			{"all leaves", 0, 100, 1, 50},
			{"most leaves", 10, 100, 16 + 1, 16 + 50},
		} {
			reader := nodes[0].Replicas.Reader(t.Context(), root)
			calls.Store(0)
			asked.Store(0)
			_, err := reader.Get(t.Context(), root)
			must(t, err)
			for _, leaf := range leaves[c.start:c.end] {
				data, err := reader.Get(t.Context(), leaf)
				must(t, err)
				if string(data) != fmt.Sprint("leaf ", slices.Index(leaves, leaf)) {
					t.Errorf("%s: read %q", c.name, data)
				}
			}
			if calls.Load() != c.calls || asked.Load() != c.asked {
				t.Errorf("%s: %d RPCs for %d blocks, want %d for %d", c.name, calls.Load(), asked.Load(), c.calls, c.asked)
			}
		}
	})
}
