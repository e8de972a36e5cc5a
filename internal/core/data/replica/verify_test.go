package replica_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

func TestVerifiedPlacementReplacesDamage(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		_, nodes := start(t, 3, func(n *node) { n.Serve() })
		var text strings.Builder
		for i := 0; text.Len() < 2*storage.ChunkSize+10_000; i++ {
			fmt.Fprintln(&text, i)
		}
		roots := []protocol.CID{nodes[0].Write(text.String()), nodes[0].Write("small")}
		p := replica.Placement{Key: "key", Roots: roots, Copies: 3}
		_, err := nodes[0].Replicas.Place(t.Context(), p)
		must(t, err)
		nodes[1].Rot()
		nodes[2].Rot()

		p.Verify = true
		if copies, err := nodes[0].Replicas.Place(t.Context(), p); err != nil || copies != 3 {
			t.Fatalf("placed %d copies, %v", copies, err)
		}
		for _, n := range nodes {
			must(t, n.Store.Integrity().VerifyDAG(t.Context(), roots[0]))
			if !n.Holds(roots[0]) {
				t.Errorf("the copy on node %d is damaged", n.Index)
			}
		}

		for _, n := range nodes {
			n.Rot()
		}
		if copies, err := nodes[0].Replicas.Place(t.Context(), p); err == nil || copies != 0 {
			t.Errorf("without an intact copy, placed %d copies, %v", copies, err)
		}
	})
}
