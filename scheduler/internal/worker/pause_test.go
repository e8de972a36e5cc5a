package worker

import (
	"slices"
	"testing"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/effect"
	"github.com/meshnode/meshnode/scheduler/internal/effect/effecttest"
	"github.com/meshnode/meshnode/scheduler/internal/member"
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
		if bid := effecttest.Sent[*protocol.Bid](t, w.Offered(noon, "s", &protocol.Offer{Job: "j", Tasks: 1}, 0, "")); bid.Tasks != 0 || bid.Refusal != member.PauseRefusal {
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
	if effects := w.Resume(noon); !slices.Equal(effects, []effect.Effect{effect.Granted{Slot: 2}}) {
		t.Errorf("resuming has the effects %v, want a grant", effects)
	}
}

func TestPausedWorkerGrantsNoLeases(t *testing.T) {
	w := NewWorker(2, 1<<30, nil)
	w.Pause()
	if effects, _ := w.AskLease(noon, 1, Caller{}, protocol.Needs{Memory: 1 << 30}); len(effects) > 0 {
		t.Errorf("a request has the effects %v", effects)
	}
	if effects := w.Resume(noon); !slices.Equal(effects, []effect.Effect{effect.Granted{Slot: 1}}) {
		t.Errorf("resuming has the effects %v, want a grant", effects)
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
