package worker

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/effect"
	"github.com/meshnode/meshnode/scheduler/internal/effect/effecttest"
	"github.com/meshnode/meshnode/scheduler/internal/member"
)

var wasmHas = protocol.Needs{Kinds: []protocol.ProgramKind{protocol.Wasm}, Cores: 1, Memory: 1 << 30}

func loadedWorker(now time.Time, tasks int, needs protocol.Needs) *Worker {
	w := NewWorker(1, 1<<40, rand.New(rand.NewPCG(1, 1)))
	a := &protocol.Award{Job: "j"}
	for i := range tasks {
		a.Tasks = append(a.Tasks, protocol.Awarded{Task: protocol.Key{Index: i}})
	}
	w.Awarded(now, "s", a, func(protocol.Key) protocol.Needs { return needs })
	return w
}

var victims = []member.Node{{ID: "quiet", Slots: 1}, {ID: "busy", Slots: 1, Load: 9}, {ID: "me", Slots: 1, Load: 100}}

func TestThiefTakesHalf(t *testing.T) {
	now := time.Unix(1e9, 0)
	victim, thief := loadedWorker(now, 10, protocol.Needs{}), NewWorker(1, 1<<40, rand.New(rand.NewPCG(2, 2)))
	effects := thief.Tick(now, "me", victims, wasmHas)
	if effects[0].(effect.Send).To != "busy" {
		t.Fatalf("steals from %s", effects[0].(effect.Send).To)
	}
	ask := effecttest.Sent[*protocol.Steal](t, effects)
	if again := thief.Tick(now, "me", victims, wasmHas); again != nil {
		t.Fatalf("asks twice at once: %v", again)
	}
	batch := effecttest.Sent[*protocol.Loot](t, victim.Asked(now, "me", ask))
	if len(batch.Tasks) != 5 || !batch.Last {
		t.Fatalf("a batch of %d tasks, want the larger half of the 9 that wait", len(batch.Tasks))
	}
	if claims := victim.Claims(now); len(claims[0].Tasks) != 10 {
		t.Fatal("the victim no longer claims tasks that the thief has not reported yet")
	}
	if claims := victim.Claims(now.Add(StolenClaimTTL)); len(claims[0].Tasks) != 5 {
		t.Fatalf("the victim claims %d tasks forever", len(claims[0].Tasks))
	}
	if got := thief.Looted(now, "quiet", batch, noNeeds); got != nil {
		t.Fatalf("tasks from another: %v", got)
	}
	got := thief.Looted(now, "busy", batch, noNeeds)
	stole, ok := got[0].(effect.Stole)
	if !ok || len(stole.Tasks) != 5 || stole.From != "busy" {
		t.Fatalf("told the coordinators %v", got)
	}
	if running, queued := thief.Load(); running != 1 || queued != 4 {
		t.Fatalf("the thief runs %d and queues %d", running, queued)
	}
	if got := thief.Looted(now, "busy", batch, noNeeds); got != nil {
		t.Fatalf("a repeated batch: %v", got)
	}
}

func TestThiefIsGivenWhatItCanRun(t *testing.T) {
	now := time.Unix(1e9, 0)
	victim := loadedWorker(now, 4, protocol.Needs{Kinds: []protocol.ProgramKind{protocol.Exec}})
	if batch := effecttest.Sent[*protocol.Loot](t, victim.Asked(now, "me", &protocol.Steal{Number: 1, Slots: 1, Has: wasmHas})); len(batch.Tasks) != 0 || !batch.Last {
		t.Fatalf("given %v", batch.Tasks)
	}
}

// TestLifeline checks that a thief registers with its victim after two failures, and is sent the
// work that arrives there.
func TestLifeline(t *testing.T) {
	now := time.Unix(1e9, 0)
	victim, thief := loadedWorker(now, 1, protocol.Needs{}), NewWorker(1, 1<<40, rand.New(rand.NewPCG(2, 2)))
	var ask *protocol.Steal
	for try := range lifelineAfter + 1 {
		now = now.Add(stealBackoff.Max)
		ask = effecttest.Sent[*protocol.Steal](t, thief.Tick(now, "me", victims, wasmHas))
		if ask.Lifeline != (try == lifelineAfter) {
			t.Fatalf("try %d: lifeline %v", try, ask.Lifeline)
		}
		thief.Looted(now, "busy", effecttest.Sent[*protocol.Loot](t, victim.Asked(now, "me", ask)), noNeeds)
	}
	a := &protocol.Award{Job: "k", Tasks: []protocol.Awarded{{Task: protocol.Key{Index: 7}}}}
	batch := effecttest.Sent[*protocol.Loot](t, victim.Awarded(now, "s", a, noNeeds))
	if got := thief.Looted(now.Add(time.Second), "busy", batch, noNeeds); len(effecttest.Starts(got)) != 1 {
		t.Fatalf("pushed work: %v", got)
	}
	now = now.Add(lifelineTTL)
	a.Tasks[0].Task.Index = 8
	if got := victim.Awarded(now, "s", a, noNeeds); len(got) != 1 {
		t.Fatalf("pushed again along a lifeline that was used: %v", got)
	}
}

// TestThiefBacksOff checks that a thief asks less often after each failure.
func TestThiefBacksOff(t *testing.T) {
	now := time.Unix(1e9, 0)
	thief := NewWorker(1, 1<<40, rand.New(rand.NewPCG(2, 2)))
	asked := 0
	for range 10_000 {
		now = now.Add(time.Millisecond)
		for _, e := range thief.Tick(now, "me", victims, wasmHas) {
			asked++
			m := e.(effect.Send).Message.(*protocol.Steal)
			thief.Looted(now, "busy", &protocol.Loot{Number: m.Number, Last: true}, noNeeds)
		}
	}
	if asked < 10 || asked > 20 {
		t.Fatalf("asked %d times in 10 s", asked)
	}
}
