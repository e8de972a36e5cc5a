package worker

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/effect"
	"github.com/meshnode/meshnode/scheduler/internal/effect/effecttest"
	"github.com/meshnode/meshnode/scheduler/internal/member"
)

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
	bid := effecttest.Sent[*protocol.Bid](t, w.Offered(noon, "s", &protocol.Offer{Job: "j", Reservation: 7, Tasks: 1}, 0, ""))
	if bid.Tasks != 0 || bid.Refusal != member.DrainRefusal {
		t.Errorf("the bid is %+v, want a refusal", bid)
	}
	late := &protocol.Award{Job: "j", Tasks: []protocol.Awarded{{Task: protocol.Key{Index: 0}}, {Task: protocol.Key{Index: 9}}}}
	if back, _ := gaveBack(w.Awarded(noon, "s", late, noNeeds)); !slices.Equal(back, []protocol.Key{{Index: 9}}) {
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
	ask := effecttest.Sent[*protocol.Steal](t, thief.Tick(noon, "me", victims, wasmHas))
	thief.Drain(false)
	out := thief.Looted(noon, "busy", effecttest.Sent[*protocol.Loot](t, victim.Asked(noon, "me", ask)), noNeeds)
	if back, _ := gaveBack(out); len(back) != 5 {
		t.Errorf("%d tasks are given back, want all 5 stolen ones", len(back))
	}
	if stole, ok := out[0].(effect.Stole); !ok || len(stole.Tasks) != 5 {
		t.Errorf("the theft is not reported before the return: %v", out)
	}
	if running, queued := thief.Load(); running+queued > 0 {
		t.Errorf("it keeps %d and %d", running, queued)
	}
}

// gaveBack returns the tasks that the effects give back, and the number that they stop.
func gaveBack(effects []effect.Effect) (back []protocol.Key, stops int) {
	for _, e := range effects {
		switch e := e.(type) {
		case effect.GaveBack:
			back = append(back, e.Tasks...)
		case effect.Stop:
			stops++
		}
	}
	return back, stops
}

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
	bid := effecttest.Sent[*protocol.Bid](t, w.Offered(noon, "s", &protocol.Offer{Job: "j", Reservation: 7, Tasks: 1}, 0, ""))
	if bid.Tasks != 0 || bid.Refusal != "full" {
		t.Errorf("the bid is %+v, want a refusal", bid)
	}
	late := &protocol.Award{Job: "j", Tasks: []protocol.Awarded{{Task: protocol.Key{Index: 9}}}}
	if back, _ := gaveBack(w.Awarded(noon, "s", late, noNeeds)); len(back) != 1 {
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

func TestUnavailableWorkerDeclinesOnlyThatJob(t *testing.T) {
	w := loadedWorker(noon, 0, protocol.Needs{})
	w.Failed(noon, "other", &protocol.Failure{Kind: protocol.FailExit, Code: protocol.Unavailable})
	w.Failed(noon, "j", &protocol.Failure{Kind: protocol.FailHost, Code: protocol.Unavailable, Text: "no Python"})
	if out := w.Tick(noon, "me", victims, wasmHas); len(out) > 0 {
		t.Errorf("the worker steals: %v", out)
	}
	for job, want := range map[protocol.CID]string{"j": "no Python", "other": ""} {
		if bid := effecttest.Sent[*protocol.Bid](t, w.Offered(noon, "s", &protocol.Offer{Job: job, Tasks: 1}, 0, "")); bid.Refusal != want {
			t.Errorf("the bid for job %q is %+v, want the refusal %q", string(job), bid, want)
		}
	}
	if bid := effecttest.Sent[*protocol.Bid](t, w.Offered(noon.Add(declineFor), "s", &protocol.Offer{Job: "j", Tasks: 1}, 0, "")); bid.Tasks != 1 {
		t.Errorf("the later bid is %+v, want one task", bid)
	}
}
