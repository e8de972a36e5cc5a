package scheduler

import (
	"slices"
	"testing"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

func TestPauseKeepsOnlyAtMostOnceTasks(t *testing.T) {
	for _, c := range []struct {
		once        bool
		back, stops int
	}{{false, 5, 1}, {true, 4, 0}} {
		w := loadedWorker(noon, 5, protocol.Needs{Pinned: c.once})
		if back, stops := gaveBack(w.Pause()); len(back) != c.back || stops != c.stops {
			t.Errorf("once = %v: %d tasks given back and %d stopped, want %d and %d", c.once, len(back), stops, c.back, c.stops)
		}
		if bid := sent[*protocol.Bid](t, w.Offered(noon, "s", &protocol.Offer{Job: "j", Tasks: 1}, 0, "")); bid.Tasks != 0 || bid.Refusal != PauseRefusal {
			t.Errorf("the bid is %+v, want a refusal", bid)
		}
	}
}

func TestPausedWorkerGrantsNoCallSlots(t *testing.T) {
	w := NewWorker(2, 0, nil)
	w.AskSlot(noon, 1, Caller{})
	if w.Pause(); !w.SlotWanted(noon, 1) {
		t.Error("a handler may keep its slot")
	}
	if effects, _ := w.AskSlot(noon, 2, Caller{}); len(effects) > 0 {
		t.Errorf("a request has the effects %v", effects)
	}
	if effects := w.Resume(noon); !slices.Equal(effects, []Effect{Granted{2}}) {
		t.Errorf("resuming has the effects %v, want a grant", effects)
	}
}

func TestPausedWorkerGrantsNoLeases(t *testing.T) {
	w := NewWorker(2, 1<<30, nil)
	w.Pause()
	if effects, _ := w.AskLease(noon, 1, Caller{}, protocol.Needs{Memory: 1 << 30}); len(effects) > 0 {
		t.Errorf("a request has the effects %v", effects)
	}
	if effects := w.Resume(noon); !slices.Equal(effects, []Effect{Granted{1}}) {
		t.Errorf("resuming has the effects %v, want a grant", effects)
	}
}

// pauses pauses nodes for a while, sometimes all of them at once.
func pauses(s *sim) {
	together, all := s.upTo(s.span()), s.rng.IntN(3) == 0
	for _, id := range s.ids[:s.size] {
		n, from, length := s.nodes[id], s.upTo(2*s.span()), s.upTo(s.span()+20*time.Second)
		if all {
			from = together
		}
		s.healed(from + length)
		s.after(from, func() {
			n.later(0, func() {
				s.note("pause", n.id)
				n.paused = true
				n.look()
				n.perform(n.worker.Pause())
				n.later(length, func() {
					n.paused = false
					n.perform(n.worker.Resume(n.now()))
				})
			})
		})
	}
}

// TestSimulationPauses adds pauses to the other scenarios, whose checks include the exact result and
// that no at-most-once task starts twice.
func TestSimulationPauses(t *testing.T) {
	t.Parallel()
	for seed := range uint64(len(classes)) {
		c := newScenario(seed)
		if c.class == "quiet" {
			continue // it checks that no task is ever offered twice
		}
		c.faults = append(slices.Clone(c.faults), pauses)
		if err := newSim(c).run(); err != nil {
			t.Errorf("seed %d (%s): %v", seed, c.class, err)
		}
	}
}

func TestPausedScriptIsReturnedWhenItHasEnded(t *testing.T) {
	w := loadedWorker(noon, 1, protocol.Needs{Script: true})
	if back, stops := gaveBack(w.Pause()); len(back) != 0 || stops != 1 {
		t.Errorf("%d tasks given back and %d stopped, want 0 and 1", len(back), stops)
	}
	claims := w.Claims(noon)
	if len(claims) != 1 {
		t.Fatalf("during its grace period, the claims are %v", claims)
	}
	if back, _ := gaveBack(w.Ended(noon, claims[0].Job, claims[0].Tasks[0], 0)); len(back) != 1 || len(w.Claims(noon)) != 0 {
		t.Errorf("after its end, %d tasks are given back, and the claims are %v", len(back), w.Claims(noon))
	}
}
