package scheduler

import (
	"slices"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/protocol"
)

func TestTasksRunBetweenPings(t *testing.T) {
	s, now := aloneCoordinator(3, simManifest(4, 0, false))
	keys := []protocol.Key{{Index: 0}, {Index: 1}, {Index: 2}}
	s.Pinged(now, "a", 1, keys, 1)
	for i, want := range [][2]int{{1, 1}, {1, 0}, {0, 0}} {
		gave(s, now, "a", keys[i])
		if st := s.State(now); st.Running != want[0] || st.Queued != want[1] {
			t.Errorf("after %d results %d run and %d wait, not %v", i+1, st.Running, st.Queued, want)
		}
	}
}

func TestJobNamesTheNodeThatItWaitsFor(t *testing.T) {
	s, now := aloneCoordinator(3, simManifest(1, 0, false))
	nodes := slices.Clone(s.cluster.live)
	nodes[0].Has.Kinds, nodes[1].Has.Kinds = nil, nil
	missed := "node " + nodes[2].ID.String() + " could"
	for _, inOrder := range []bool{false, true} {
		nodes[2].Draining = inOrder
		s.SetNodes(now, nodes)
		s.SetNodes(now, nodes[:2])
		s.SetNodes(now, nodes[:2]) // a node repeats this every second
		if why := s.cluster.whyNoNode(0); !strings.Contains(why, missed) {
			t.Errorf("while it is gone (in order: %t): %s", inOrder, why)
		}
	}
	nodes[2].Has.Kinds, nodes[2].Draining = nil, false
	s.SetNodes(now, nodes)
	if why := s.cluster.whyNoNode(0); strings.Contains(why, missed) {
		t.Errorf("when it is back, and cannot any more: %s", why)
	}
}

func TestStateCountsItems(t *testing.T) {
	m := simManifest(3, 0, false)
	m.Items = 8
	s, now := aloneCoordinator(1, m)
	for i, want := range []int{2, 5, 8} {
		gave(s, now, "a", protocol.Key{Index: 2 - i})
		if st := s.State(now); st.Items != 8 || st.ItemsDone != want {
			t.Errorf("%d of %d items are done, want %d of 8", st.ItemsDone, st.Items, want)
		}
	}
	if allowsBackups(m, 0) {
		t.Error("the tasks of a job with items may have backup runs")
	}
}
