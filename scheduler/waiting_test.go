package scheduler

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

// TestWhyNothingRuns has one node refuse while the others are full. No reason is reported until
// that has lasted a while.
func TestWhyNothingRuns(t *testing.T) {
	s, now := aloneCoordinator(3, simManifest(1, 0, false))
	s.Begin(now)
	for range 100 { // 2.5 s
		for _, id := range s.offers.ids() {
			for _, n := range s.offers.open[id].asked {
				bid := &protocol.Bid{Job: s.plan.Job, Reservation: id}
				if n == s.cluster.live[1].ID {
					bid.Refusal = "its disk is full"
				}
				s.Bid(now, n, bid)
			}
		}
		if why := s.State(now).Waiting; why != "" && now.Sub(s.role.since) < idleDelay {
			t.Fatalf("a reason was reported too early: %s", why)
		}
		now = now.Add(25 * time.Millisecond)
		s.Tick(now)
	}
	why := s.State(now).Waiting
	if strings.Count(why, "it is full") != 2 || !strings.Contains(why, "its disk is full") {
		t.Errorf("the reason is %q", why)
	}
	refusal := protocol.Candidate{Node: s.cluster.live[1].ID, Obstacle: protocol.ObstacleBusy, Reason: "its disk is full"}
	if stall := s.Stall(); stall == nil || !slices.Contains(stall.Declined, refusal) {
		t.Errorf("the stall is %+v", stall)
	}
	s.role.acting = false
	if s.State(now).Waiting != "" || s.Stall() != nil {
		t.Error("a passive coordinator reports a reason")
	}
}

// TestWhyOnceTaskWaits checks that the reason names only the node that may run the task.
func TestWhyOnceTaskWaits(t *testing.T) {
	for want, chosen := range map[string]Node{
		"it did not respond":          {},
		"is offline or has restarted": {Boot: 7},
		DrainRefusal:                  {Draining: true},
	} {
		m := simManifest(1, 0, false)
		m.Policy.Once = true
		m.Chosen = []protocol.Chosen{{ID: "c", Boot: chosen.Boot, Slots: 1}} // not the coordinator
		s, now := aloneCoordinator(3, m)
		nodes := slices.Clone(s.cluster.live)
		nodes[2].Draining = chosen.Draining
		s.SetNodes(now, nodes)
		s.Begin(now)
		now = now.Add(2 * idleDelay)
		s.Tick(now)
		why := s.State(now).Waiting
		if !strings.Contains(why, want) {
			t.Errorf("the reason is %q, want %q", why, want)
		}
		for _, n := range s.cluster.live {
			if strings.Contains(why, "node "+n.ID.String()) != (n.ID == "c") {
				t.Errorf("the reason must name only node %s: %q", m.Chosen[0].ID, why)
			}
		}
	}
}
