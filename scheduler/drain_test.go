package scheduler

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// gaveBack returns the tasks that the effects give back, and the number that they stop.
func gaveBack(effects []Effect) (back []protocol.Key, stops int) {
	for _, e := range effects {
		switch e := e.(type) {
		case GaveBack:
			back = append(back, e.Tasks...)
		case Stop:
			stops++
		}
	}
	return back, stops
}

// TestDrainedWorkerGivesBack checks that a draining worker returns its queued tasks and late
// awards, but keeps its running tasks.
func TestDrainedWorkerGivesBack(t *testing.T) {
	w := loadedWorker(noon, 5, protocol.Needs{})
	back, stops := gaveBack(w.Drain(false))
	if len(back) != 4 || stops != 0 || w.Held() == 0 {
		t.Fatalf("%d tasks given back and %d stopped, want the 4 queued ones and 0", len(back), stops)
	}
	if claims := w.Claims(noon); len(claims) != 1 || len(claims[0].Tasks) != 1 || claims[0].Running != 1 {
		t.Fatalf("claims %v, want the running task", claims)
	}
	bid := sent[*protocol.Bid](t, w.Offered(noon, "s", &protocol.Offer{Job: "j", Reservation: 7, Tasks: 1}, 0, ""))
	if bid.Tasks != 0 || bid.Refusal != DrainRefusal {
		t.Errorf("the bid is %+v, want a refusal", bid)
	}
	late := &protocol.Award{Job: "j", Tasks: []protocol.Awarded{{Task: protocol.Key{Index: 0}}, {Task: protocol.Key{Index: 9}}}}
	if back, _ := gaveBack(w.Awarded(noon, "s", late, simNeeds)); !slices.Equal(back, []protocol.Key{{Index: 9}}) {
		t.Errorf("returned %v of a late award, want the tasks that do not run here", back)
	}
	if w.Ended(noon, "j", protocol.Key{}, 1); w.Held() == 0 {
		t.Error("the worker is not busy although a finished task is unreported")
	}
	if w.Told("j", protocol.Key{}); w.Held() > 0 {
		t.Error("busy with nothing")
	}
	if out := w.Tick(noon, "me", victims, wasmHas); len(out) > 0 {
		t.Errorf("it steals: %v", out)
	}
	if w.Undrain(); len(w.Tick(noon, "me", victims, wasmHas)) == 0 {
		t.Error("the worker does not steal after Undrain")
	}
}

// TestDrainedWorkerStops checks that a task is no longer claimed once it is told to stop, even
// before it has ended.
func TestDrainedWorkerStops(t *testing.T) {
	w := loadedWorker(noon, 2, protocol.Needs{})
	if back, stops := gaveBack(w.Drain(true)); len(back) != 2 || stops != 1 {
		t.Fatalf("%d tasks given back and %d stopped", len(back), stops)
	}
	if claims := w.Claims(noon); len(claims) > 0 || w.Held() == 0 {
		t.Errorf("claims %v for returned tasks", claims)
	}
	if back, stops := gaveBack(w.Drain(true)); len(back)+stops > 0 {
		t.Errorf("a second Drain returned %v", back)
	}
}

// TestDrainedThief delivers stolen tasks to a draining thief. It must tell the coordinators that it
// took them and that it returns them.
func TestDrainedThief(t *testing.T) {
	victim, thief := loadedWorker(noon, 10, protocol.Needs{}), NewWorker(1, 1<<40, rand.New(rand.NewPCG(2, 2)))
	ask := sent[*protocol.Steal](t, thief.Tick(noon, "me", victims, wasmHas))
	thief.Drain(false)
	out := thief.Looted(noon, "busy", sent[*protocol.Loot](t, victim.Asked(noon, "me", ask)), simNeeds)
	if back, _ := gaveBack(out); len(back) != 5 {
		t.Errorf("%d tasks are given back, want all 5 stolen ones", len(back))
	}
	if stole, ok := out[0].(Stole); !ok || len(stole.Tasks) != 5 {
		t.Errorf("the theft is not reported before the return: %v", out)
	}
	if running, queued := thief.Load(); running+queued > 0 {
		t.Errorf("it keeps %d and %d", running, queued)
	}
}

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

// TestPlacementDoesNotCountDrainingNodes checks that a draining node serves as a source, but not as
// a copy.
func TestPlacementDoesNotCountDrainingNodes(t *testing.T) {
	ids := peers(4)
	p := NewPlacement("key", []protocol.CID{someRoot}, 2, ids, ids)
	var out []Effect
	asks := asksOf(p.Tick(noon), AskHeld)
	for i, id := range ids {
		r := reply(asks[id], 1, i < 2)
		r.Draining = i == 0
		out = append(out, p.Answered(noon, r)...)
	}
	holds := asksOf(out, AskHold)
	if len(holds) != 1 || holds[ids[0]].To != "" {
		t.Fatalf("asked for copies: %v, want one of those that stay", holds)
	}
	for id, a := range holds {
		if !slices.ContainsFunc(a.Sources, func(id peer.ID) bool { return id == ids[0] || id == ids[1] }) {
			t.Errorf("%s is to fetch it from %v", id, a.Sources)
		}
	}
}
