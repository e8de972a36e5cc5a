package scheduler

import (
	"slices"
	"testing"

	"github.com/meshnode/meshnode/protocol"
)

// TestReturnedTasksAreOfferedAgain has a bidder return its awarded tasks.
func TestReturnedTasksAreOfferedAgain(t *testing.T) {
	s, now := aloneCoordinator(3, simManifest(2, 0, false))
	s.Begin(now)
	for id := range s.offers.open {
		for _, who := range slices.Clone(s.offers.open[id].asked) {
			bid := &protocol.Bid{Job: s.plan.Job, Reservation: id}
			if who == "b" {
				bid.Tasks = 2
			}
			s.Bid(now, who, bid)
		}
	}
	if len(s.claims.primary.of) != 2 {
		t.Fatalf("%d tasks are claimed, want 2", len(s.claims.primary.of))
	}
	back := &protocol.Return{Job: s.plan.Job, Tasks: sortedKeys(s.claims.primary.of)}
	if s.Returned(now, "c", back); len(s.claims.primary.of) != 2 {
		t.Fatal("a return from another node freed the claims")
	}
	if s.Returned(now, "b", back); len(s.claims.primary.of) != 0 || s.backoffs.dropped["b"] != 0 {
		t.Errorf("%d claims are left, and %d held against the node", len(s.claims.primary.of), s.backoffs.dropped["b"])
	}
}

// TestDrainingNodeIsGivenNothing checks that a draining node gets no tasks and is not a
// coordinator.
func TestDrainingNodeIsGivenNothing(t *testing.T) {
	s, now := aloneCoordinator(3, simManifest(2, 0, false))
	s.Begin(now)
	nodes := slices.Clone(s.cluster.live)
	for i := range nodes {
		nodes[i].Draining = nodes[i].ID == s.self
		if why := nodes[i].Can(protocol.Needs{}); (why == DrainRefusal) != nodes[i].Draining {
			t.Errorf("node %s can run something: %q", nodes[i].ID, why)
		}
	}
	if s.SetNodes(now, nodes); slices.Contains(s.Stewards(), s.self) {
		t.Errorf("the coordinators are %v, %s among them", s.Stewards(), s.self)
	}
	if s.Tick(now); s.Acting() {
		t.Error("it offers tasks although it drains")
	}
}
