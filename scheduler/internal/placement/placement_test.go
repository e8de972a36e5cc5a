package placement

import (
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/effect"
	"github.com/meshnode/meshnode/scheduler/internal/effect/effecttest"
	"github.com/meshnode/meshnode/scheduler/internal/rendezvous"
	"github.com/meshnode/meshnode/scheduler/internal/timing"
)

var (
	someRoot = protocol.NewCID(protocol.CodecRaw, []byte("root"))
	noon     = time.Unix(1e9, 0)
)

// asksOf returns the requests of one type among the effects, by recipient.
func asksOf(effects []effect.Effect, q effect.Question) map[peer.ID]effect.Ask {
	out := map[peer.ID]effect.Ask{}
	for _, e := range effects {
		if a, ok := e.(effect.Ask); ok && a.Question == q {
			out[a.To] = a
		}
	}
	return out
}

func TestPlacementCopiesAndVerifies(t *testing.T) {
	ids := effecttest.Peers(4)
	p := NewPlacement("key", []protocol.CID{someRoot}, 3, ids, ids)
	first := asksOf(p.Tick(noon), effect.AskHeld)
	if len(first) != 4 {
		t.Fatalf("%d nodes were asked what they hold, want all 4", len(first))
	}
	var out []effect.Effect
	for i, id := range ids {
		out = append(out, p.Answered(noon, effecttest.HeldReply(first[id], 1, i == 2))...)
	}
	copies := asksOf(out, effect.AskHold)
	if len(copies) != 2 {
		t.Fatalf("%d nodes were asked for copies, want 2", len(copies))
	}
	out = nil
	for _, id := range slices.Sorted(keysOf(copies)) {
		if a := copies[id]; !slices.Equal(a.Sources, ids[2:3]) {
			t.Errorf("the sources named are %v, want the one holder", a.Sources)
		}
		out = append(out, p.Answered(noon, effect.Reply{Ask: copies[id], Boot: 1})...)
	}
	if p.Ended() {
		t.Fatal("ended before verifying the copies")
	}
	second := asksOf(out, effect.AskHeld)
	if len(second) != 3 {
		t.Fatalf("%d nodes were asked again, want the 3 that hold it", len(second))
	}
	for _, id := range slices.Sorted(keysOf(second)) {
		p.Answered(noon, effecttest.HeldReply(second[id], 1, true))
	}
	if r := p.Result(); !p.Ended() || !r.Enough() || len(r.All) != 3 {
		t.Errorf("ended %v with %+v", p.Ended(), r)
	}
}

// TestFullNodeMakesNothingLost ends a placement at the reply of its only storing node, before the source has replied.
func TestFullNodeMakesNothingLost(t *testing.T) {
	ids := effecttest.Peers(2)
	p := NewPlacement("key", []protocol.CID{someRoot}, 1, ids, ids[:1])
	full := effecttest.HeldReply(asksOf(p.Tick(noon), effect.AskHeld)[ids[0]], 1, false)
	full.Full = true
	p.Answered(noon, full)
	if r := p.Result(); !p.Ended() || !r.Full || len(r.Lost) > 0 {
		t.Errorf("ended %v with %+v", p.Ended(), r)
	}
}

func keysOf(m map[peer.ID]effect.Ask) func(func(peer.ID) bool) {
	return func(yield func(peer.ID) bool) {
		for id := range m {
			if !yield(id) {
				return
			}
		}
	}
}

// TestPlacementDistrustsRestarts checks that a second reply under another boot ID does not verify a
// copy.
func TestPlacementDistrustsRestarts(t *testing.T) {
	ids := effecttest.Peers(2)
	p := NewPlacement("key", []protocol.CID{someRoot}, 2, ids, ids)
	asks := asksOf(p.Tick(noon), effect.AskHeld)
	p.Answered(noon, effecttest.HeldReply(asks[ids[0]], 1, true))
	again := asksOf(p.Answered(noon, effecttest.HeldReply(asks[ids[1]], 1, true)), effect.AskHeld)
	p.Answered(noon, effecttest.HeldReply(again[ids[0]], 1, true))
	third := asksOf(p.Answered(noon, effecttest.HeldReply(again[ids[1]], 2, true)), effect.AskHeld)
	if p.Ended() || len(third) != 2 {
		t.Fatalf("ended %v; %d nodes asked once more, want both", p.Ended(), len(third))
	}
	p.Answered(noon, effecttest.HeldReply(third[ids[0]], 1, true))
	p.Answered(noon, effecttest.HeldReply(third[ids[1]], 2, true))
	if r := p.Result(); !p.Ended() || !r.Enough() {
		t.Errorf("ended %v with %+v", p.Ended(), r)
	}
}

// TestPlacementHedges checks that no step waits longer than the hedge delay for a hung node.
func TestPlacementHedges(t *testing.T) {
	ids := effecttest.Peers(4)
	hung := rendezvous.Rank("key", ids)[0]
	p := NewPlacement("key", []protocol.CID{someRoot}, 3, ids, ids)
	took := effecttest.Play(p, noon, func(a effect.Ask, now time.Time) (effect.Reply, time.Duration) {
		switch {
		case a.To == hung:
			return effect.Reply{}, 0
		case a.Question == effect.AskHeld:
			return effecttest.HeldReply(a, 1, a.Round > 1 || a.To == rendezvous.Rank("key", ids)[3]), time.Millisecond
		}
		return effect.Reply{Ask: a, Boot: 1}, 10 * time.Millisecond
	})
	if r := p.Result(); !r.Enough() || r.Copies != 3 {
		t.Fatalf("placed %+v", r)
	}
	if took > 2*timing.HedgeDelay {
		t.Errorf("it took %s with one node that hangs", took)
	}
}

// TestDoubtedNodeIsNotAwaited has the first coordinator hang. The submitter has already waited for
// it before turning to the second.
func TestDoubtedNodeIsNotAwaited(t *testing.T) {
	job := protocol.NewCID(protocol.CodecDagCBOR, []byte("job"))
	ids := rendezvous.Rank(string(job), effecttest.Peers(6))
	c := NewCommit(job, []protocol.CID{someRoot}, 3, ids[1], ids, ids)
	c.Doubt(ids[:1])
	holds := map[peer.ID]bool{ids[1]: true}
	took := effecttest.Play(c, noon, func(a effect.Ask, _ time.Time) (effect.Reply, time.Duration) {
		if a.To == ids[0] {
			return effect.Reply{}, 0
		}
		holds[a.To] = holds[a.To] || a.Question == effect.AskHold
		return effect.Reply{Ask: a, Boot: 1, Held: slices.Repeat([]bool{holds[a.To]}, len(a.Roots))}, time.Millisecond
	})
	if c.Failed() != "" || c.Copies() != 3 || took >= 50*time.Millisecond {
		t.Errorf("%d copies after %s; %s", c.Copies(), took, c.Failed())
	}
}

// TestDoubtCostsNoCopy checks that a doubted node is awaited if there is no other (rule R17).
func TestDoubtCostsNoCopy(t *testing.T) {
	ids := effecttest.Peers(3)
	p := NewPlacement("key", []protocol.CID{someRoot}, 3, ids, ids)
	p.Doubt(ids[:1])
	effecttest.Play(p, noon, func(a effect.Ask, _ time.Time) (effect.Reply, time.Duration) {
		if a.To == ids[0] {
			return effecttest.HeldReply(a, 1, true), 2 * timing.HedgeDelay
		}
		return effecttest.HeldReply(a, 1, true), time.Millisecond
	})
	if r := p.Result(); r.Copies != 3 {
		t.Errorf("placed %+v", r)
	}
}

// TestPlacementReportsLostRoots places a root that no node holds.
func TestPlacementReportsLostRoots(t *testing.T) {
	ids := effecttest.Peers(3)
	p := NewPlacement("key", []protocol.CID{someRoot}, 2, ids, ids)
	effecttest.Play(p, noon, func(a effect.Ask, now time.Time) (effect.Reply, time.Duration) {
		return effecttest.HeldReply(a, 1, false), time.Millisecond
	})
	if r := p.Result(); r.Enough() || !slices.Equal(r.Lost, []protocol.CID{someRoot}) {
		t.Errorf("placed %+v", r)
	}
}

// TestPlacementWaitsForCopies has a node copy for minutes while sending heartbeats. No other node
// may be asked for the same copy.
func TestPlacementWaitsForCopies(t *testing.T) {
	ids := effecttest.Peers(3)
	p := NewPlacement("key", []protocol.CID{someRoot}, 2, ids, ids)
	asks := asksOf(p.Tick(noon), effect.AskHeld)
	var out []effect.Effect
	for i, id := range ids {
		out = append(out, p.Answered(noon, effecttest.HeldReply(asks[id], 1, i == 0))...)
	}
	copies := asksOf(out, effect.AskHold)
	if len(copies) != 1 {
		t.Fatalf("%d nodes were asked for a copy, want 1", len(copies))
	}
	for at := time.Duration(0); at < time.Minute; at += 200 * time.Millisecond {
		for id := range copies {
			p.Alive(noon.Add(at), id)
		}
		if out := p.Tick(noon.Add(at)); len(out) > 0 || p.Ended() {
			t.Fatalf("after %s: %v", at, out)
		}
	}
}

// TestPlacementWaitsForInventories has all nodes take a minute for their inventory while sending
// heartbeats. None may time out.
func TestPlacementWaitsForInventories(t *testing.T) {
	ids := effecttest.Peers(3)
	p := NewPlacement("key", []protocol.CID{someRoot}, 3, ids, ids)
	asks, now := asksOf(p.Tick(noon), effect.AskHeld), noon
	for round := 1; round <= 2; round++ {
		for range 60 {
			now = now.Add(time.Second)
			for _, id := range ids {
				p.Alive(now, id)
			}
			if out := p.Tick(now); len(out) > 0 || p.Ended() {
				t.Fatalf("round %d, after %s: %v", round, now.Sub(noon), out)
			}
		}
		var out []effect.Effect
		for _, id := range ids {
			out = append(out, p.Answered(now, effecttest.HeldReply(asks[id], 1, true))...)
		}
		asks = asksOf(out, effect.AskHeld)
	}
	if r := p.Result(); !p.Ended() || !r.Enough() || r.Copies != 3 {
		t.Errorf("ended %v with %+v", p.Ended(), r)
	}
}

func TestHedge(t *testing.T) {
	ids := effecttest.Peers(4)
	h := NewHedge(2, ids, 3)
	if got := h.Tick(noon); !slices.Equal(got, ids[:2]) {
		t.Fatalf("asked %v first", got)
	}
	h.Answered(ids[0], "no room")
	if got := h.Tick(noon); !slices.Equal(got, ids[2:3]) {
		t.Fatalf("asked %v after a refusal", got)
	}
	h.Answered(ids[2], "")
	later := noon.Add(timing.HedgeDelay)
	if got := h.Tick(later); !slices.Equal(got, ids[3:]) {
		t.Fatalf("asked %v after a silence", got)
	}
	h.Answered(ids[1], "") // a late reply still counts
	if !h.Ended() || !slices.Equal(h.Did(), []peer.ID{ids[2], ids[1]}) {
		t.Errorf("ended %v with %v", h.Ended(), h.Did())
	}
}

func TestHedgeGivesUp(t *testing.T) {
	ids := effecttest.Peers(6)
	h := NewHedge(1, ids, 2)
	asked := 0
	for !h.Ended() {
		for _, id := range h.Tick(noon) {
			asked++
			h.Answered(id, "no room")
		}
	}
	if asked != 3 || h.Why() != "no room" {
		t.Errorf("asked %d nodes, the last error was %q", asked, h.Why())
	}
}

// TestPlacementDoesNotCountDrainingNodes checks that a draining node serves as a source, but not as
// a copy.
func TestPlacementDoesNotCountDrainingNodes(t *testing.T) {
	ids := effecttest.Peers(4)
	p := NewPlacement("key", []protocol.CID{someRoot}, 2, ids, ids)
	var out []effect.Effect
	asks := asksOf(p.Tick(noon), effect.AskHeld)
	for i, id := range ids {
		r := effecttest.HeldReply(asks[id], 1, i < 2)
		r.Draining = i == 0
		out = append(out, p.Answered(noon, r)...)
	}
	holds := asksOf(out, effect.AskHold)
	if len(holds) != 1 || holds[ids[0]].To != "" {
		t.Fatalf("asked for copies: %v, want one of those that stay", holds)
	}
	for id, a := range holds {
		if !slices.ContainsFunc(a.Sources, func(id peer.ID) bool { return id == ids[0] || id == ids[1] }) {
			t.Errorf("%s is to fetch it from %v", id, a.Sources)
		}
	}
}

// TestPlacementOnFullNodes checks that a result whose parts are on different full nodes has one copy.
func TestPlacementOnFullNodes(t *testing.T) {
	ids, roots := []peer.ID{"a", "b"}, []protocol.CID{"x", "y"}
	p := NewPlacement("key", roots, 3, ids, ids)
	for effects := p.Tick(noon); len(effects) > 0; effects = effects[1:] {
		a := effects[0].(effect.Ask)
		reply := effect.Reply{Ask: a, Boot: 1, Full: true, Held: []bool{a.To == "a", a.To == "b"}}
		effects = append(effects, p.Answered(noon, reply)...)
	}
	if placed := p.Result(); !p.Ended() || !placed.Enough() || placed.Copies != 1 {
		t.Errorf("placed %+v", placed)
	}
}
