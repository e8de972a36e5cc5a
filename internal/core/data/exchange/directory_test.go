package exchange

import (
	"testing"

	"github.com/libp2p/go-libp2p/core/metrics"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"

	"github.com/meshnode/meshnode/storage"
)

func TestEditedDirectoryMovesOnlyTheEdit(t *testing.T) {
	t.Parallel()
	came := &received{Reporter: metrics.NewBandwidthCounter()}
	a, b := newNode(t), newNode(t, swarm.WithMetrics(came))
	for version := range uint64(2) {
		root, err := storage.PutDirectory(t.Context(), a.store, []storage.DirEntry{
			{Name: "project/src/edited", Size: 10, Content: a.add(t, noise(version, 10))},
			{Name: "project/src/large", Size: 2 * mib, Content: a.add(t, noise(9, 2*mib))},
		})
		ok(t, err)
		came.bytes.Store(0)
		ok(t, b.x.FetchDAG(timely(t), root, b.knows(a)))
	}
	if n := came.bytes.Load(); n == 0 || n > mib/2 {
		t.Errorf("%d bytes came for the second version", n)
	}
}
