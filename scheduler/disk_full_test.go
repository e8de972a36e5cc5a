package scheduler

import (
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// TestNoWorkWithoutRoom checks that a node with a full disk returns its queue, neither accepts nor
// steals tasks, and resumes when it has space.
func TestNoWorkWithoutRoom(t *testing.T) {
	w := loadedWorker(noon, 5, protocol.Needs{})
	if back, stops := gaveBack(w.SetRoom("full")); len(back) != 4 || stops != 0 {
		t.Fatalf("%d tasks given back and %d stopped, want the 4 queued ones and 0", len(back), stops)
	}
	if again := w.SetRoom("full"); again != nil {
		t.Errorf("a repeated SetRoom returned %v", again)
	}
	bid := sent[*protocol.Bid](t, w.Offered(noon, "s", &protocol.Offer{Job: "j", Reservation: 7, Tasks: 1}, 0, ""))
	if bid.Tasks != 0 || bid.Refusal != "full" {
		t.Errorf("the bid is %+v, want a refusal", bid)
	}
	late := &protocol.Award{Job: "j", Tasks: []protocol.Awarded{{Task: protocol.Key{Index: 9}}}}
	if back, _ := gaveBack(w.Awarded(noon, "s", late, simNeeds)); len(back) != 1 {
		t.Errorf("of a late award %v is given back", back)
	}
	w.Ended(noon, "j", protocol.Key{}, 1)
	w.Told("j", protocol.Key{})
	if out := w.Tick(noon, "me", victims, wasmHas); len(out) > 0 {
		t.Errorf("it steals: %v", out)
	}
	if w.SetRoom(""); len(w.Tick(noon, "me", victims, wasmHas)) == 0 {
		t.Error("the worker does not steal after space was freed")
	}
}

// shedOf returns the Shed among some effects, or nil.
func shedOf(effects []Effect) *Shed {
	for _, e := range effects {
		if shed, ok := e.(Shed); ok {
			return &shed
		}
	}
	return nil
}

// TestFullDisksDoNotUseUpRetries follows a job whose task fails for lack of space on every node. It tries
// all nodes, sheds the copies of its results and then of its inputs, waits, and only then fails.
func TestFullDisksDoNotUseUpRetries(t *testing.T) {
	s, now := aloneCoordinator(5, simManifest(1, 0, false))
	s.Begin(now)
	failEverywhere := func() []Effect {
		for _, n := range s.cluster.live {
			if effects := s.Tick(now); concluded(effects) != "" || shedOf(effects) != nil {
				t.Fatalf("before the task has failed on node %s: %v", n.ID, effects)
			}
			s.FailedRun(now, n.ID, &protocol.Failure{Kind: protocol.FailHost, Code: protocol.NoRoom, Text: "no room"})
		}
		return s.Tick(now)
	}
	for _, inputs := range []bool{false, true} {
		if shed := shedOf(failEverywhere()); shed == nil || shed.Inputs != inputs || len(shed.Nodes) != 5 {
			t.Fatalf("got %+v, want all nodes to shed, with inputs: %v", shed, inputs)
		}
		s.HasShed()
	}
	if effects := failEverywhere(); concluded(effects) != "" || shedOf(effects) != nil {
		t.Fatalf("the job does not wait: %v", effects)
	}
	if now = now.Add(ownSpaceWait); shedOf(s.Tick(now)) == nil {
		t.Fatal("the job does not try again")
	}
	s.HasShed()
	if text := concluded(failEverywhere()); !strings.HasPrefix(text, "not enough space") || !strings.Contains(text, "no room") {
		t.Fatalf("the job ends with %q", text)
	}
}

// TestSpaceTimeout checks how long a job waits for full nodes, depending on its share of their space.
func TestSpaceTimeout(t *testing.T) {
	nodes := []Node{{Capacity: 400 << 20}, {Capacity: 400 << 20}}
	for size, want := range map[int64]time.Duration{1000: 0, 10 << 20: sharedSpaceWait, 100 << 20: ownSpaceWait} {
		s, _ := aloneCoordinator(2, simManifest(1, 0, false))
		s.space.size = size
		if wait, ends := s.space.timeout(nodes); wait != want || ends != (want > 0) {
			t.Errorf("a job of %d bytes waits %s, and then fails: %v; want %s", size, wait, ends, want)
		}
	}
}

// TestPlacementOnFullNodes checks that a result whose parts are on different full nodes has one copy.
func TestPlacementOnFullNodes(t *testing.T) {
	ids, roots := []peer.ID{"a", "b"}, []protocol.CID{"x", "y"}
	p := NewPlacement("key", roots, 3, ids, ids)
	for effects := p.Tick(noon); len(effects) > 0; effects = effects[1:] {
		a := effects[0].(Ask)
		reply := Reply{Ask: a, Boot: 1, Full: true, Held: []bool{a.To == "a", a.To == "b"}}
		effects = append(effects, p.Answered(noon, reply)...)
	}
	if placed := p.Result(); !p.Ended() || !placed.Enough() || placed.Copies != 1 {
		t.Errorf("placed %+v", placed)
	}
}
