package repair

import (
	"context"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
)

// countedRetention counts the collections that read all jobs.
type countedRetention struct {
	idle
	releases int
}

func (c *countedRetention) Release(context.Context, bool) { c.releases++ }

// collectFor runs a node's periodic collections for some time, and returns how many were not skipped.
func (n *node) collectFor(t *testing.T, d time.Duration) int {
	t.Helper()
	counted := &countedRetention{}
	n.collector.cfg.Retention = counted
	for range d / collectEvery {
		time.Sleep(collectEvery)
		n.collector.collectIfDue(t.Context())
	}
	return counted.releases
}

func TestIdleNodeSkipsCollections(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		n := start(t, 1).nodes[0]
		if ran := n.collectFor(t, maxSettled); ran != 1 {
			t.Errorf("an idle node collected %d times, want 1", ran)
		}
		if ran := n.collectFor(t, time.Hour); ran != 1 {
			t.Errorf("after the longest rest, it collected %d times, want 1", ran)
		}

		garbage := n.Write("garbage")
		n.collectFor(t, 3*collectEvery)
		if n.Holds(garbage) {
			t.Error("garbage outlasts two collections")
		}
	})
}

func TestIdleNodeCollectsWhenALeaseEnds(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		r := start(t, 1)
		n := r.nodes[0]
		root := n.leased(t, "text")
		r.pin(root, 1)
		n.collectFor(t, 2*replica.PinLease)
		if !n.Holds(root) {
			t.Fatal("a pinned copy was removed while the node rested")
		}
		r.pin(root, 0)
		n.collectFor(t, maxSettled+3*collectEvery)
		if n.Holds(root) {
			t.Error("the copy outlasts its pin")
		}
	})
}
