package replica_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/data/replica"
	"github.com/meshnode/meshnode/internal/net/cluster/clustertest"
	"github.com/meshnode/meshnode/protocol"
)

// forward stores blocks on a node and forwards them. It returns them with the placement key.
func forward(t *testing.T, n *node, copies, count, size int) (blocks []protocol.CID, key string) {
	f := n.Replicas.Forward(t.Context(), copies)
	for i := range count {
		c := n.Write(fmt.Sprintf("%4d%4d%4d", copies, count, i) + strings.Repeat("x", size))
		f.Add(c, size)
		blocks = append(blocks, c)
	}
	time.Sleep(5 * time.Second) // virtual
	return blocks, f.Stop()
}

func TestForwardChoosesTheNodesOfThePlacement(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		_, nodes := start(t, 5, serve)
		holders := func(c protocol.CID) (indexes []int) {
			for _, n := range nodes {
				if n.Holds(c) {
					indexes = append(indexes, n.Index)
				}
			}
			return indexes
		}
		for _, copies := range []int{1, 3, 7} {
			blocks, key := forward(t, nodes[0], copies, 8, 256<<10)
			early := holders(blocks[7])
			if len(early) != min(copies, len(nodes)) {
				t.Errorf("%d copies: the blocks are on the nodes %v", copies, early)
			}
			rest := nodes[0].Write(fmt.Sprint("the rest of the content ", copies))
			_, err := nodes[0].Replicas.Place(t.Context(), replica.Placement{Key: key, Roots: []protocol.CID{rest}, Copies: copies})
			must(t, err)
			if late := holders(rest); fmt.Sprint(late) != fmt.Sprint(early) {
				t.Errorf("%d copies: forwarded to %v, but placed on %v", copies, early, late)
			}
		}
	})
}

func TestForwardLeavesSmallContentAlone(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		_, nodes := start(t, 2, serve)
		for count, size := range map[int]int{7: 256 << 10, 100: 5000} {
			if blocks, key := forward(t, nodes[0], 2, count, size); key != "" || nodes[1].Holds(blocks[0]) {
				t.Errorf("%d blocks of %d bytes were forwarded", count, size)
			}
		}
	})
}

func TestForwardIgnoresANodeThatRefuses(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		_, nodes := start(t, 3, func(n *node) {
			if n.Index != 1 {
				n.Serve()
			}
		})
		if blocks, _ := forward(t, nodes[0], 3, 8, 256<<10); nodes[1].Holds(blocks[0]) || !nodes[2].Holds(blocks[7]) {
			t.Error("the node that accepts copies did not get them alone")
		}
	})
}
