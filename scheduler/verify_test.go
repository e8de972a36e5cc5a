package scheduler

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/effect/effecttest"
)

func verifiedCoordinator(nodes, splits int, policy protocol.Policy) (*Steward, time.Time) {
	m := simManifest(splits, 0, false)
	m.Policy = policy
	s, now := aloneCoordinator(nodes, m)
	s.Begin(now)
	s.offers.open = map[uint64]*offer{}
	return s, now.Add(time.Second)
}

func TestOneNodeHasOneVote(t *testing.T) {
	s, now := verifiedCoordinator(3, 1, protocol.Policy{Verify: 2})
	p, k := s.plan, protocol.Key{}
	say(p, k, "a", "x")
	again := *p.Ledger.tasks.get(k).receipts[0].open
	again.Took = time.Second
	p.AddReceipt(protocol.SignedReceipt{Body: protocol.Encode(again)}, &again)
	if p.isDone(k) || len(p.NewRuns(0, nil)) > 0 || p.ready(protocol.Key{Stage: 1}) {
		t.Fatal("two runs on one node reached a quorum of two")
	}
	if s.Tick(now); len(s.offers.open) != 1 || slices.Contains(s.offers.open[s.offers.ids()[0]].asked, "a") {
		t.Fatalf("the offers are %v", s.offers.open)
	}
	s.Bid(now, "b", &protocol.Bid{Reservation: s.offers.ids()[0], Tasks: 1})
	award := s.Bid(now, "c", &protocol.Bid{Reservation: s.offers.ids()[0]})[0].(Send).Message.(*protocol.Award)
	w := NewWorker(1, 1<<30, rand.New(rand.NewPCG(1, 1)))
	w.Awarded(now, "a", &protocol.Award{Job: "other", Tasks: award.Tasks}, simNeeds) // occupies the slot
	w.Awarded(now, "a", award, simNeeds)
	stolenBy := func(thief peer.ID) int {
		return len(effecttest.Sent[*protocol.Loot](t, w.Asked(now, thief, &protocol.Steal{Number: 1, Slots: 1, Has: simHas})).Tasks)
	}
	if _, queued := w.Load(); queued != 1 || stolenBy("a") != 0 || stolenBy("c") != 1 {
		t.Fatal("only a node that has not voted on a task may steal it")
	}
	if say(p, k, "b", "x"); len(p.NewRuns(0, nil)) != 1 {
		t.Fatal("two nodes did not reach a quorum of two")
	}
}

func TestVerifiedJobExplainsWhyItCannotFinish(t *testing.T) {
	k, other := protocol.Key{}, protocol.Key{Index: 1}
	t.Run("waits for a node", func(t *testing.T) {
		s, now := verifiedCoordinator(1, 1, protocol.Policy{Verify: 2})
		say(s.plan, k, "a", "x")
		if text := concluded(s.Tick(now)); text != "" || !strings.Contains(s.Waiting(), "needs 2 nodes to agree") {
			t.Fatalf("concluded %q, waiting %q", text, s.Waiting())
		}
	})
	t.Run("waits for an offline node to break a tie", func(t *testing.T) {
		s, now := verifiedCoordinator(3, 1, protocol.Policy{Verify: 2})
		s.SetNodes(now, slices.DeleteFunc(slices.Clone(s.cluster.live), func(n Node) bool { return n.ID == s.role.coordinators[2] }))
		say(s.plan, k, s.cluster.live[0].ID, "x")
		say(s.plan, k, s.cluster.live[1].ID, "y")
		if text := concluded(s.Tick(now)); text != "" || !strings.Contains(s.Waiting(), "different results") {
			t.Fatalf("concluded %q, waiting %q", text, s.Waiting())
		}
	})
	t.Run("does not try every node", func(t *testing.T) {
		s, now := verifiedCoordinator(20, 1, protocol.Policy{Verify: 2})
		for _, by := range []peer.ID{"a", "b", "c", "d", "e"} {
			say(s.plan, k, by, string(by))
		}
		if text := concluded(s.Tick(now)); !strings.Contains(text, "not deterministic") {
			t.Fatalf("concluded %q", text)
		}
	})
	t.Run("nodes outvote each other", func(t *testing.T) {
		s, now := verifiedCoordinator(3, 2, protocol.Policy{Verify: 2})
		for i, by := range []peer.ID{"a", "b", "c"} {
			say(s.plan, k, by, "yxx"[i:i+1])
			say(s.plan, other, by, "xyx"[i:i+1])
		}
		if text := concluded(s.Tick(now)); !strings.Contains(text, "not deterministic") {
			t.Fatalf("concluded %q", text)
		}
	})
}

// TestSpotCheck follows a job in which node a returns only wrong results.
func TestSpotCheck(t *testing.T) {
	s, now := verifiedCoordinator(3, 3, protocol.Policy{SpotCheck: 0.25})
	p, root := s.plan, protocol.Key{Stage: 1}
	all := []protocol.Key{{}, {Index: 1}, {Index: 2}, root}
	draw := func() protocol.Key {
		t.Helper()
		effects := s.Tick(now)
		if _, ok := effects[len(effects)-1].(Sample); !ok || p.Root().Defined() || len(p.NewRuns(0, nil)) > 0 {
			t.Fatalf("before a sample, the effects are %v and the root is %s", effects, p.Root())
		}
		f := &protocol.Fact{Job: p.Job, Kind: protocol.Sampled, Root: effects[len(effects)-1].(Sample).Root}
		p.AddFact(protocol.Signed{Body: protocol.Encode(f)}, f)
		return p.votes.quorums.sample(f.Seed)[0]
	}
	for _, k := range all {
		say(p, k, "a", "wrong")
	}
	sampled := draw()
	if got := p.Ready(10, s.assigner.taken); !slices.Equal(got, []protocol.Key{sampled}) || p.Root().Defined() {
		t.Fatalf("after the sample of %s, the ready tasks are %v", sampled, got)
	}
	say(p, sampled, "b", "right")
	if say(p, sampled, "c", "right"); !slices.Equal(p.Distrusted(), []peer.ID{"a"}) {
		t.Fatalf("the outvoted nodes are %v", p.Distrusted())
	}
	for _, k := range all {
		say(p, k, "b", "right")
		if k == sampled {
			say(p, k, "c", "right")
		}
	}
	if draw(); p.Root() != result("right") { // the new root needed its own sample
		t.Fatalf("the root is %s", p.Root())
	}
}

func TestSampleIsUniform(t *testing.T) {
	q := quorums{policy: &protocol.Policy{SpotCheck: 0.07}, tasks: []int{90, 9, 1}}
	const draws = 2000
	hits := map[protocol.Key]int{}
	for i := range draws {
		keys := q.sample(protocol.Digest{byte(i), byte(i >> 8)})
		if distinct := slices.Compact(slices.SortedFunc(slices.Values(keys), protocol.Key.Compare)); len(distinct) != 7 {
			t.Fatalf("7%% of 100 tasks are %v", keys)
		}
		for _, k := range keys {
			hits[k]++
		}
	}
	for stage, n := range q.tasks {
		for i := range n {
			if got := hits[protocol.Key{Stage: stage, Index: i}]; got < 90 || got > 190 { // 140, with a standard deviation of 11
				t.Errorf("task %d/%d was in %d of %d samples", stage, i, got, draws)
			}
		}
	}
}
