package worker

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/effect"
)

func newSlotWorker(slots int) *Worker { return NewWorker(slots, 1<<40, rand.New(rand.NewPCG(1, 1))) }

// grants returns the slots that the effects grant, and the number of tasks that they start.
func grants(effects []effect.Effect) (granted []uint64, starts int) {
	for _, e := range effects {
		switch e := e.(type) {
		case effect.Granted:
			granted = append(granted, e.Slot)
		case effect.Start:
			starts++
		}
	}
	return granted, starts
}

func award(now time.Time, w *Worker, tasks int) []effect.Effect {
	a := &protocol.Award{Job: "j"}
	for i := range tasks {
		a.Tasks = append(a.Tasks, protocol.Awarded{Task: protocol.Key{Index: i}})
	}
	return w.Awarded(now, "coordinator", a, func(protocol.Key) protocol.Needs { return oneSlot })
}

func ask(t *testing.T, w *Worker, now time.Time, id uint64, by string) []uint64 {
	t.Helper()
	out, taken := w.AskSlot(now, id, Caller{Peer: "p", Session: uint64(by[0])})
	if !taken {
		t.Fatal("too many wait")
	}
	granted, _ := grants(out)
	return granted
}

// TestCallsAndTasksShare checks the rules at the top of call_slots.go.
func TestCallsAndTasksShare(t *testing.T) {
	now := noon
	w := newSlotWorker(2)
	if _, starts := grants(award(now, w, 5)); starts != 2 {
		t.Fatalf("%d tasks began in 2 slots", starts)
	}
	if got := ask(t, w, now, 1, "a"); got != nil {
		t.Fatalf("a call interrupts a task: %v", got)
	}
	granted, starts := grants(w.Ended(now, "j", protocol.Key{Index: 0}, time.Second))
	if !slices.Equal(granted, []uint64{1}) || starts != 0 {
		t.Fatalf("a free slot went to %v and %d tasks, and a call waited", granted, starts)
	}
	if w.SlotWanted(now.Add(callTurn), 1) {
		t.Error("a slot is wanted after 0.1 s for tasks that take 1 s")
	}
	now = now.Add(2 * time.Second)
	if !w.SlotWanted(now, 1) {
		t.Fatal("no slot is wanted for queued tasks after 2 s")
	}
	if _, starts := grants(w.GiveSlot(now, 1)); starts != 1 {
		t.Errorf("%d tasks began in the slot that was given up for them", starts)
	}
	if got := ask(t, w, now, 1, "a"); got != nil {
		t.Errorf("both slots run tasks, and %v is granted", got)
	}
}

func TestCallersShare(t *testing.T) {
	now := noon
	w := newSlotWorker(2)
	ask(t, w, now, 1, "a")
	ask(t, w, now, 2, "a")
	ask(t, w, now, 3, "a")
	ask(t, w, now, 4, "b")
	if w.SlotWanted(now, 1) || !w.SlotWanted(now.Add(callTurn), 1) {
		t.Error("the slot is not wanted after a turn although another caller waits")
	}
	if got, _ := grants(w.GiveSlot(now, 1)); !slices.Equal(got, []uint64{4}) {
		t.Errorf("the slot went to %v, want the caller without one", got)
	}
	if got, _ := grants(w.LendSlot(now, 2, true)); !slices.Equal(got, []uint64{3}) {
		t.Errorf("a slot that is lent went to %v", got)
	}
	w.LendSlot(now, 2, false)
	if got, _ := grants(w.GiveSlot(now, 4)); got != nil || w.CallSlots() != 2 {
		t.Errorf("%d slots are taken of 2, and %v is granted", w.CallSlots(), got)
	}
	if out, _ := w.TakeSlot(now, 9, Caller{}); len(out) != 1 || w.CallSlots() != 3 {
		t.Error("TakeSlot did not grant the slot at once")
	}
}

// TestWideTaskStarts checks that calls do not starve a task that needs all slots.
func TestWideTaskStarts(t *testing.T) {
	now := noon
	w := newSlotWorker(2)
	ask(t, w, now, 1, "a")
	ask(t, w, now, 2, "a")
	a := &protocol.Award{Job: "j", Tasks: []protocol.Awarded{{}}, Turn: protocol.Turn{Cores: 2}}
	w.Awarded(now, "coordinator", a, func(protocol.Key) protocol.Needs { return protocol.Needs{} })
	for id := uint64(1); id <= 2; id++ {
		now = now.Add(callTurn)
		if !w.SlotWanted(now, id) {
			t.Fatalf("slot %d is not wanted", id)
		}
		_, starts := grants(w.GiveSlot(now, id))
		if got := ask(t, w, now, id, "a"); got != nil || starts != int(id-1) {
			t.Errorf("slot %d was given up: %v was granted, %d tasks began", id, got, starts)
		}
	}
}
