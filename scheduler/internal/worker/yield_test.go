package worker

import (
	"testing"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

func TestYieldFreesASlotOnce(t *testing.T) {
	w := newSlotWorker(1)
	award(noon, w, 3)
	server := protocol.Key{Index: 0}
	for call, want := range []int{1, 0} {
		if _, starts := grants(w.Yield(noon, "j", server)); starts != want {
			t.Fatalf("call %d of Yield started %d tasks, want %d", call, starts, want)
		}
	}
	if running, queued := w.Load(); running != 1 || queued != 1 || w.Held() != 2 {
		t.Errorf("%d tasks take a slot, %d are queued and %d are held; want 1, 1 and 2", running, queued, w.Held())
	}
	if _, starts := grants(w.Ended(noon, "j", server, time.Second)); starts != 0 {
		t.Errorf("the end of a task without a slot started %d tasks", starts)
	}
}

func TestYieldedTaskDoesNotCompeteForSlots(t *testing.T) {
	w := newSlotWorker(2)
	award(noon, w, 1)
	if cores := w.holdings()[owner{}].cores; cores != 1 {
		t.Fatalf("a task in a slot counts as %d slots of its submitter's share, want 1", cores)
	}
	w.Yield(noon, "j", protocol.Key{Index: 0})
	if cores := w.holdings()[owner{}].cores; cores != 0 {
		t.Errorf("a task without a slot counts as %d slots of its submitter's share, want 0", cores)
	}
}

func TestDrainMovesOnlyServers(t *testing.T) {
	w := newSlotWorker(2)
	award(noon, w, 2)
	w.Yield(noon, "j", protocol.Key{Index: 1})
	if back, stops := gaveBack(w.Drain(false)); len(back) != 1 || back[0].Index != 1 || stops != 1 {
		t.Errorf("%v given back and %d stopped, want only the task without a slot", back, stops)
	}
}

func TestYieldIsBounded(t *testing.T) {
	w := newSlotWorker(1)
	award(noon, w, maxYielded+2)
	for i := range maxYielded + 1 {
		w.Yield(noon, "j", protocol.Key{Index: i})
	}
	if running, queued := w.Load(); running != 1 || queued != 1 {
		t.Errorf("%d tasks take a slot and %d are queued; want 1 and 1", running, queued)
	}
}
