package scheduler

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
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

// sent returns the only message of type M among the effects.
func sent[M protocol.Message](t *testing.T, effects []Effect) M {
	t.Helper()
	var found []M
	for _, e := range effects {
		if s, ok := e.(Send); ok {
			if m, ok := s.Message.(M); ok {
				found = append(found, m)
			}
		}
	}
	if len(found) != 1 {
		t.Fatalf("%d messages of type %T among %v", len(found), *new(M), effects)
	}
	return found[0]
}

var victims = []Node{{ID: "quiet", Slots: 1}, {ID: "busy", Slots: 1, Load: 9}, {ID: "me", Slots: 1, Load: 100}}

func TestThiefTakesHalf(t *testing.T) {
	now := time.Unix(1e9, 0)
	victim, thief := loadedWorker(now, 10, protocol.Needs{}), NewWorker(1, 1<<40, rand.New(rand.NewPCG(2, 2)))
	effects := thief.Tick(now, "me", victims, wasmHas)
	if effects[0].(Send).To != "busy" {
		t.Fatalf("steals from %s", effects[0].(Send).To)
	}
	ask := sent[*protocol.Steal](t, effects)
	if again := thief.Tick(now, "me", victims, wasmHas); again != nil {
		t.Fatalf("asks twice at once: %v", again)
	}
	batch := sent[*protocol.Loot](t, victim.Asked(now, "me", ask))
	if len(batch.Tasks) != 5 || !batch.Last {
		t.Fatalf("a batch of %d tasks, want the larger half of the 9 that wait", len(batch.Tasks))
	}
	if claims := victim.Claims(now); len(claims[0].Tasks) != 10 {
		t.Fatal("the victim no longer claims tasks that the thief has not reported yet")
	}
	if claims := victim.Claims(now.Add(stolenClaimTTL)); len(claims[0].Tasks) != 5 {
		t.Fatalf("the victim claims %d tasks forever", len(claims[0].Tasks))
	}
	if got := thief.Looted(now, "quiet", batch, simNeeds); got != nil {
		t.Fatalf("tasks from another: %v", got)
	}
	got := thief.Looted(now, "busy", batch, simNeeds)
	stole, ok := got[0].(Stole)
	if !ok || len(stole.Tasks) != 5 || stole.From != "busy" {
		t.Fatalf("told the coordinators %v", got)
	}
	if running, queued := thief.Load(); running != 1 || queued != 4 {
		t.Fatalf("the thief runs %d and queues %d", running, queued)
	}
	if got := thief.Looted(now, "busy", batch, simNeeds); got != nil {
		t.Fatalf("a repeated batch: %v", got)
	}
}

func TestThiefIsGivenWhatItCanRun(t *testing.T) {
	now := time.Unix(1e9, 0)
	victim := loadedWorker(now, 4, protocol.Needs{Kinds: []protocol.ProgramKind{protocol.Exec}})
	if batch := sent[*protocol.Loot](t, victim.Asked(now, "me", &protocol.Steal{Number: 1, Slots: 1, Has: wasmHas})); len(batch.Tasks) != 0 || !batch.Last {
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
		now = now.Add(maxStealBackoff)
		ask = sent[*protocol.Steal](t, thief.Tick(now, "me", victims, wasmHas))
		if ask.Lifeline != (try == lifelineAfter) {
			t.Fatalf("try %d: lifeline %v", try, ask.Lifeline)
		}
		thief.Looted(now, "busy", sent[*protocol.Loot](t, victim.Asked(now, "me", ask)), simNeeds)
	}
	a := &protocol.Award{Job: "k", Tasks: []protocol.Awarded{{Task: protocol.Key{Index: 7}}}}
	batch := sent[*protocol.Loot](t, victim.Awarded(now, "s", a, simNeeds))
	if got := thief.Looted(now.Add(time.Second), "busy", batch, simNeeds); len(starts(got)) != 1 {
		t.Fatalf("pushed work: %v", got)
	}
	now = now.Add(lifelineTTL)
	a.Tasks[0].Task.Index = 8
	if got := victim.Awarded(now, "s", a, simNeeds); len(got) != 1 {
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
			m := e.(Send).Message.(*protocol.Steal)
			thief.Looted(now, "busy", &protocol.Loot{Number: m.Number, Last: true}, simNeeds)
		}
	}
	if asked < 10 || asked > 20 {
		t.Fatalf("asked %d times in 10 s", asked)
	}
}

// TestCoordinatorFollowsTheft checks that a coordinator moves the claim to the thief, and ignores
// the victim's last heartbeats.
func TestCoordinatorFollowsTheft(t *testing.T) {
	s, now := aloneCoordinator(3, simManifest(1, 0, false))
	s.Begin(now)
	k := protocol.Key{}
	s.Pinged(now, "victim", 1, []protocol.Key{k}, 0)
	s.Stolen(now, "thief", &protocol.Stolen{From: "victim", Tasks: []protocol.Key{k, {Stage: 60}}})
	s.Pinged(now, "victim", 1, []protocol.Key{k}, 0)
	if c := s.claims.primary.of[k]; c.by != "thief" || len(s.claims.backup.of) > 0 {
		t.Fatalf("claimed by %q, and beside it %v", c.by, s.claims.backup)
	}
	s.Stolen(now, "liar", &protocol.Stolen{From: "somebody", Tasks: []protocol.Key{k}})
	if c := s.claims.primary.of[k]; c.by != "thief" {
		t.Fatalf("claimed by %q, which did not steal it from its holder", c.by)
	}
	s.Pinged(now.Add(awardGrace+1), "thief", 1, nil, 0)
	if _, held := s.claims.primary.of[k]; held {
		t.Fatal("a thief that dropped its stolen tasks keeps the claim")
	}
}

// TestSlowTaskRunsTwice checks that a straggler is offered to another node, and that the slower of
// the two runs is stopped.
func TestSlowTaskRunsTwice(t *testing.T) {
	s, now := aloneCoordinator(3, simManifest(30, 0, false))
	s.Begin(now)
	slow := protocol.Key{Index: 29}
	for i := range 29 {
		receive(s, now, protocol.Key{Index: i}, "fast", 100*time.Millisecond)
	}
	s.offers.open = map[uint64]*offer{}
	slower := s.cluster.live[0].ID
	for at := now.Add(3 * time.Second); now.Before(at) && len(s.offers.open) == 0; now = now.Add(protocol.PingEvery) {
		s.Pinged(now, slower, 1, []protocol.Key{slow}, 1)
		s.Tick(now)
	}
	var o *offer
	for _, open := range s.offers.open {
		o = open
	}
	if o == nil || o.backupFor != slower || len(o.keys) != 1 || o.keys[0] != slow {
		t.Fatalf("offers %+v", s.offers.open)
	}
	if o.asked[0] == slower {
		t.Fatal("the slow node itself was asked")
	}
	second := o.asked[0]
	for id := range s.offers.open {
		for _, who := range o.asked {
			s.Bid(now, who, &protocol.Bid{Job: s.plan.Job, Reservation: id, Tasks: 1, Start: map[peer.ID]time.Duration{second: 0}[who]})
		}
	}
	if s.claims.backup.of[slow].by == "" || s.claims.primary.of[slow].by != slower {
		t.Fatalf("claims %+v and %+v", s.claims.primary, s.claims.backup)
	}
	if len(s.speculator.stragglers(now)) > 0 {
		t.Fatal("a third run is due")
	}
	release := sent[*protocol.Release](t, receive(s, now, slow, s.claims.backup.of[slow].by, 100*time.Millisecond))
	if release.Tasks[0] != slow {
		t.Fatalf("released %v", release.Tasks)
	}
}

func receive(s *Steward, now time.Time, k protocol.Key, by peer.ID, took time.Duration) []Effect {
	digest, _ := s.plan.InputsDigest(k)
	r := &protocol.Receipt{Job: s.plan.Job, Task: k, Inputs: digest, Result: protocol.NewCID(protocol.CodecRaw, []byte(k.String())), Worker: by, Took: took}
	s.plan.AddReceipt(protocol.SignedReceipt{Body: protocol.Encode(r)}, r)
	return s.Received(now, r)
}
