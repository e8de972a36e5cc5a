package repair

import (
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/lists"
)

// checkNext checks that only members repair, and that groups with the fewest copies go first.
func (n *repairNode) checkNext(priority RepairPriority, keys []string) {
	if n.draining && len(keys) > 0 {
		n.s.failf("%s repairs while it drains", string(n.id))
	}
	fewest := 0
	for _, key := range keys {
		if n.machine.groups[key].fewest < fewest {
			n.s.failf("%s comes after a group with more copies", key)
		}
		fewest = n.machine.groups[key].fewest
	}
	for key, g := range n.machine.queue {
		if g.priority == priority && g.fewest < fewest && !g.dueAt.After(n.s.time()) {
			n.s.failf("%s waits for a group with more copies", key)
		}
	}
}

// checkWake returns the wake time of an idle lane, which must be in the future.
func (n *repairNode) checkWake(priority RepairPriority) int {
	at := n.machine.Wake(priority)
	if n.s.mutation == wakeAtOnce && !n.machine.reviewAt.IsZero() {
		at = n.s.time()
	}
	if !at.After(n.s.time()) {
		n.s.failf("%s has nothing to do, but Wake asks for a busy loop", string(n.id))
	}
	return int(at.Sub(repairEpoch) / time.Second)
}

func (n *repairNode) checkPlan(survey *Survey, plan []RepairPlacement) {
	s := n.s
	if survey.Incomplete && len(plan) > 0 && n.silences[survey.Key] < silentTries {
		s.failf("%s replaces copies of %s after only %d unanswered surveys", string(n.id), survey.Key, n.silences[survey.Key])
	}
	fewest := 0
	for _, p := range plan {
		for _, root := range p.Roots {
			at := slices.IndexFunc(survey.Items, func(item Item) bool { return item.Root == root })
			have := len(slices.DeleteFunc(slices.Clone(survey.Holders[at]), func(id peer.ID) bool { return !slices.Contains(n.storing, id) }))
			if have < fewest {
				s.failf("%s has %d copies and comes after an item with %d", string(root), have, fewest)
			}
			fewest = have
			if want := min(s.items[root].Copies, len(n.storing)); p.Target > want {
				s.failf("the target of %s is %d, want at most %d", string(root), p.Target, want)
			}
		}
	}
}

func (n *repairNode) checkDrop(g *simGroup, item *simItem) {
	before := 0
	for _, id := range n.order(g.key) {
		if id == n.id {
			break
		}
		if item.holders&n.s.node(id).bit != 0 {
			before++
		}
	}
	if before < max(1, min(item.Copies, len(n.storing))) {
		n.s.failf("%s drops %s, which %d higher-ranked nodes hold", string(n.id), string(item.Root), before)
	}
}

// checkDrained checks that the members hold the data of a node that has drained.
func (n *repairNode) checkDrained(lastOnly bool) {
	s := n.s
	members := s.nodesWhere((*repairNode).member)
	usable := s.nodesWhere(func(x *repairNode) bool { return x.member() && x.responds() && !x.full })
	for _, g := range s.groups {
		for _, item := range g.items {
			want := min(item.Copies, usable.size())
			if lastOnly {
				want = min(want, 1)
			}
			if have := (item.holders & members).size(); n.responds() && item.Kind != ItemLedger && item.holders&n.bit != 0 && have < want {
				s.failf("%s has drained, but %s has %d of %d copies", string(n.id), string(item.Root), have, want)
			}
		}
	}
}

// checkLastCopies checks that no item has only one copy, if a second one is wanted and fits.
func (s *repairSim) checkLastCopies() {
	members := s.nodesWhere((*repairNode).member)
	room := members &^ s.nodesWhere(func(n *repairNode) bool { return n.full })
	asleep := s.nodesWhere((*repairNode).portable) &^ members
	for _, g := range s.groups {
		for _, item := range g.items {
			if s.now <= item.auditBy+lastCopyTime {
				continue
			}
			if item.holders&members&s.servers() != 0 && asleep != 0 {
				continue // their copies count
			}
			if item.Copies > 1 && (item.holders&members).size() == 1 && room&^item.holders != 0 {
				s.failf("%s still has only one copy, on %b", string(item.Root), item.holders&members)
			}
		}
	}
}

// checkRestored checks that the primary items of a group have min(requested, live) copies, and that
// ranked items are on their designated stationary nodes. Nodes without room are excused.
func (s *repairSim) checkRestored(g *simGroup) {
	members := s.nodesWhere((*repairNode).member)
	room := members &^ s.nodesWhere(func(n *repairNode) bool { return n.full })
	order := s.rank(g)
	for _, item := range g.items {
		holders := item.holders & members
		if !item.Primary || holders == 0 {
			continue
		}
		if want := min(item.Copies, (room | holders).size()); holders.size() < want {
			s.failf("%s has %d of %d copies", string(item.Root), holders.size(), want)
		}
		for _, id := range lists.First(item.Copies, order) {
			if item.Ranked && !s.node(id).portable() && s.node(id).bit&room&^holders != 0 {
				s.failf("%s is not on its designated node %s", string(item.Root), string(id))
			}
		}
	}
}

// checkNoSurplus checks that no member has a piece of which enough members before it have a copy.
func (s *repairSim) checkNoSurplus(g *simGroup) {
	for _, item := range g.items {
		if holders := item.holders & s.nodesWhere((*repairNode).member); g.pieces && holders.size() > item.Copies {
			s.failf("%s needs %d copies, and is still on %b", string(item.Root), item.Copies, holders)
		}
	}
}

// checkShortage checks that the counts of all nodes add up to the true shortage.
func (s *repairSim) checkShortage() {
	members := s.nodesWhere((*repairNode).member)
	var got, want protocol.Short
	for _, n := range s.nodes {
		if n.up {
			got = AddShortage(got, n.shortage())
		}
	}
	for _, g := range s.groups {
		var short protocol.Short
		for _, item := range g.items {
			have := (item.holders & members).size()
			if known := !g.job && !g.pieces || g.job && g.known&members != 0 || have > 0; known && item.counted() && have < item.Copies {
				short = AddShortage(short, protocol.Short{Roots: 1, Copies: have})
			}
		}
		if g.job && short.Roots > 0 {
			short.Roots, short.Results = 0, 1
		} else if g.pieces {
			short.Roots, short.Segments = 0, short.Roots
		}
		want = AddShortage(want, short)
	}
	if got != want {
		s.failf("the shortage is %+v, want %+v", got, want)
	}
}

// checkIdle runs a mesh that has settled, and checks that no node exceeds the rate of the audit.
func (s *repairSim) checkIdle() {
	for _, n := range s.nodes {
		n.surveyed = nil
	}
	s.run(seconds(auditEvery))
	if s.nodesWhere(func(n *repairNode) bool { return n.member() && !n.full }).size() < safeCopies {
		return // last copies that fit nowhere are retried
	}
	for _, n := range s.nodes {
		for i := auditBatch; i < len(n.surveyed); i++ {
			if n.surveyed[i]-n.surveyed[i-auditBatch] < seconds(auditGap) {
				s.failf("%s is idle, but surveys more than %d groups in %v", string(n.id), auditBatch, auditGap)
			}
		}
	}
}
