package scheduler

import (
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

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
