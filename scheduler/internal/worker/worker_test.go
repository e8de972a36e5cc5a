package worker

import (
	"math/rand/v2"
	"testing"
	"time"

	_ "github.com/meshnode/meshnode/internal/testkit/needs/needstest"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/effect"
	"github.com/meshnode/meshnode/scheduler/internal/effect/effecttest"
)

const gib = 1 << 30

var (
	noon     = time.Unix(1e9, 0)
	twoSlots = protocol.Needs{Kinds: []protocol.ProgramKind{protocol.Wasm}, Cores: 2, Memory: 1 << 40}
)

func noNeeds(protocol.Key) protocol.Needs { return protocol.Needs{} }

func TestWorkerReservesAndQueues(t *testing.T) {
	w := NewWorker(2, 1<<40, rand.New(rand.NewPCG(1, 1)))
	now := time.Unix(1e9, 0)
	bid := func(reservation uint64, tasks int) int {
		e := w.Offered(now, "s", &protocol.Offer{Job: "j", Reservation: reservation, Tasks: tasks}, 0, "")
		return e[0].(effect.Send).Message.(*protocol.Bid).Tasks
	}
	if got := bid(1, 16); got != 3 {
		t.Fatalf("bid for %d, want its 2 slots and one that waits", got)
	}
	if got := bid(2, 16); got != 0 {
		t.Fatalf("bid for %d while its room is reserved", got)
	}
	now = now.Add(BidTTL)
	if got := bid(3, 1); got != 1 {
		t.Fatalf("bid for %d after the reservation has run out", got)
	}
	a := &protocol.Award{Job: "j", Reservation: 3}
	for i := range 4 {
		a.Tasks = append(a.Tasks, protocol.Awarded{Task: protocol.Key{Index: i}})
	}
	if got := effecttest.Starts(w.Awarded(now, "s", a, noNeeds)); len(got) != 2 {
		t.Fatalf("%d tasks started in 2 slots", len(got))
	}
	if got := effecttest.Starts(w.Awarded(now, "s", a, noNeeds)); len(got) != 0 {
		t.Fatal("a repeated award started something")
	}
	if claims := w.Claims(now); len(claims) != 1 || len(claims[0].Tasks) != 4 || claims[0].Running != 2 {
		t.Fatalf("claims %+v", claims)
	}
	if got := w.Ended(now, "j", protocol.Key{Index: 0}, time.Second); len(got) != 1 {
		t.Fatal("a free slot was not filled")
	}
	if claims := w.Claims(now); len(claims[0].Tasks) != 4 {
		t.Fatal("the claim ended before the coordinators were told")
	}
	w.Told("j", protocol.Key{Index: 0})
	if got := w.Drop("j"); len(got) != 2 {
		t.Fatalf("%d tasks stopped, want 2", len(got))
	}
}

// TestDistantWorkerQueuesMore checks that a worker queues enough work to cover the round trip given
// in the offer, and no more.
func TestDistantWorkerQueuesMore(t *testing.T) {
	const task = 50 * time.Millisecond
	for name, c := range map[string]struct{ trip, estimate, least, most time.Duration }{
		"near":       {estimate: task, least: leadTime, most: 2 * leadTime},
		"far":        {trip: 200 * time.Millisecond, estimate: task, least: 900 * time.Millisecond, most: time.Second},
		"long tasks": {trip: 200 * time.Millisecond, estimate: longTask + leadTrips*200*time.Millisecond},
	} {
		w := NewWorker(2, 1<<40, rand.New(rand.NewPCG(1, 1)))
		taken := 0
		for reservation := range uint64(4) {
			o := &protocol.Offer{Job: "j", Reservation: reservation, Tasks: protocol.MaxOfferBatch, Estimate: c.estimate}
			if c.trip > 0 {
				o.Wait = BidTTL + c.trip
			}
			taken += w.Offered(time.Unix(1e9, 0), "s", o, 0, "")[0].(effect.Send).Message.(*protocol.Bid).Tasks
		}
		if ahead := time.Duration(taken-2) * c.estimate / 2; ahead < c.least || ahead > c.most {
			t.Errorf("%s: each slot has work for %s ahead, want %s to %s", name, ahead, c.least, c.most)
		}
	}
}
