package repair

import (
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/member"
	"github.com/meshnode/meshnode/scheduler/internal/rendezvous"
)

// surveyed drives the Repair of a group with one item, whose holders a test changes without notice.
type surveyed struct {
	*Repair
	now     time.Time
	key     string
	item    Item
	holders []peer.ID
}

func newSurveyed(self peer.ID, key string, item Item, members []member.Node, holders ...peer.ID) *surveyed {
	s := &surveyed{Repair: NewRepair(repairEpoch, RepairConfig{Self: self}), now: repairEpoch, key: key, item: item, holders: holders}
	s.SetMembers(s.now, members)
	s.Track(s.now, RepairGroup{Key: key, Want: item.Copies})
	s.run(10 * time.Second)
	return s
}

func (s *surveyed) survey() Survey {
	return Survey{Key: s.key, Items: []Item{s.item}, Holders: [][]peer.ID{s.holders}}
}

// run makes no copies.
func (s *surveyed) run(d time.Duration) {
	for end := s.now.Add(d); s.now.Before(end); s.now = s.now.Add(time.Second) {
		for range slices.Concat(s.Next(s.now, RepairLastCopy, 1), s.Next(s.now, RepairRoutine, 1)) {
			s.Done(s.now, s.survey())
		}
	}
}

func (s *surveyed) want(t *testing.T, when string, want protocol.Short) {
	t.Helper()
	if got := s.Shortage(); got != want {
		t.Errorf("%s: the shortage is %+v, want %+v", when, got, want)
	}
}

func storingNodes(ids ...peer.ID) (nodes []member.Node) {
	for _, id := range ids {
		nodes = append(nodes, member.Node{ID: id, Capacity: 1})
	}
	return nodes
}

// TestShortageEndsWhenOthersMakeTheCopies covers the cases in which the coordinator has nothing to retry.
func TestShortageEndsWhenOthersMakeTheCopies(t *testing.T) {
	t.Parallel()
	ids := rendezvous.Rank("pins", []peer.ID{"a", "b", "c", "d"})
	pin := Item{Copies: 3, Primary: true}

	s := newSurveyed(ids[0], "pins", pin, storingNodes(ids...))
	s.want(t, "without a source", protocol.Short{Roots: 1})
	s.holders = ids[:3]
	s.run(recountEvery + auditGap)
	s.want(t, "after the content was added again", protocol.Short{})

	s.SetMembers(s.now, storingNodes(ids[0], ids[1], ids[3]))
	s.holders = ids[:2]
	s.run(10 * time.Second)
	s.want(t, "during the grace period", protocol.Short{Roots: 1, Copies: 2})
	s.holders = []peer.ID{ids[0], ids[1], ids[3]}
	s.run(recountEvery + auditGap)
	s.want(t, "after a writer made the third copy", protocol.Short{})
}

// TestShortageOfUnknownCapacity has a member that missed the probe for its capacity. Each round repeats that.
func TestShortageOfUnknownCapacity(t *testing.T) {
	t.Parallel()
	key, members := rendezvous.SegmentKey(1), append(storingNodes("a", "b"), member.Node{ID: "c"})
	self := rendezvous.Capacities{"a": 1, "b": 1}.Rank(key, []peer.ID{"a", "b"})[0]
	s := newSurveyed(self, key, Item{Owner: "file", Copies: 3, Primary: true, Ranked: true}, members, "a", "b")
	s.want(t, "at first", protocol.Short{Segments: 1, Copies: 2})
	if due := s.Next(s.now.Add(recountEvery), RepairRoutine, 1); len(due) != 1 {
		t.Error("the bucket is not surveyed again")
	}
}

func TestShortageIsReportedDuringRepair(t *testing.T) {
	t.Parallel()
	ids := rendezvous.Rank("pins", []peer.ID{"a", "b", "c"})
	s := newSurveyed(ids[0], "pins", Item{Copies: 3, Primary: true}, storingNodes(ids...), ids...)
	s.holders = ids[1:]
	s.Recount(s.now, s.key)
	if due := s.Next(s.now.Add(memberDebounce), RepairLastCopy, 1); len(due) != 1 {
		t.Fatal("the announced loss causes no survey")
	}
	s.Observe(s.survey())
	s.want(t, "while the copy is made", protocol.Short{Roots: 1, Copies: 2})
}

// TestPieceWithoutIntactCopyIsReported checks that one of the nodes with a lease counts the piece.
func TestPieceWithoutIntactCopyIsReported(t *testing.T) {
	t.Parallel()
	key := rendezvous.SegmentKey(1)
	ids := rendezvous.Capacities{"a": 1, "b": 1, "c": 1}.Rank(key, []peer.ID{"a", "b", "c"})
	for _, leased := range [][]peer.ID{ids[:1], ids[2:], ids[:2], ids[1:], ids} {
		counted := 0
		for _, self := range leased {
			piece := Item{Owner: "file", Copies: len(leased), Primary: true, Ranked: true}
			counted += newSurveyed(self, key, piece, storingNodes(ids...)).Shortage().Segments
		}
		if counted != 1 {
			t.Errorf("with leases on %q, the piece is counted %d times", leased, counted)
		}
	}
}

// TestSilentNodeIsAwaitedOnlyAsAHolder loses a node while a group that lacks a copy is being surveyed.
func TestSilentNodeIsAwaitedOnlyAsAHolder(t *testing.T) {
	t.Parallel()
	ids := rendezvous.Rank("pins", []peer.ID{"a", "b", "c", "d", "e"})
	for gone, target := range map[peer.ID]int{ids[2]: 3, ids[4]: 4} {
		s := newSurveyed(ids[0], "pins", Item{Copies: 4, Primary: true}, storingNodes(ids...), ids[:3]...)
		s.now = s.now.Add(time.Minute)
		if len(s.Next(s.now, RepairRoutine, 1)) != 1 {
			t.Fatal("the missing copy is not retried")
		}
		without := func(all []peer.ID) []peer.ID {
			return slices.DeleteFunc(slices.Clone(all), func(id peer.ID) bool { return id == gone })
		}
		s.holders = without(s.holders)
		incomplete := s.survey()
		incomplete.Incomplete = true
		s.Done(s.now, incomplete)
		s.SetMembers(s.now, storingNodes(without(ids)...))
		if plan := s.Plan(s.survey()); len(plan) != 1 || plan[0].Target != target {
			t.Errorf("without node %s, the plan is %+v", string(gone), plan)
		}
	}
}
