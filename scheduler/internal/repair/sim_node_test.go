package repair

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/lists"
	"github.com/meshnode/meshnode/scheduler/internal/member"
	"github.com/meshnode/meshnode/scheduler/internal/rendezvous"
)

// repairNode drives a Repair as a real node does: two lanes of rounds, drains and collections.
type repairNode struct {
	s    *repairSim
	id   peer.ID
	bit  nodeSet
	boot uint64

	up, draining, full bool
	silentUntil        int

	machine   *Repair
	view      []member.Node
	storing   []peer.ID // the members in view
	refreshAt int       // when the view catches up; 0 if it is current
	lanes     [2]repairLane
	silences  map[string]int // consecutive incomplete surveys, by group
	surveyed  []int          // when each survey began
}

// repairLane is a round in progress. It surveys, then plans and places, and then reports.
type repairLane struct {
	at      int // the time of the next step
	surveys []*Survey
	placed  bool
}

func (n *repairNode) member() bool   { return n.up && !n.draining }
func (n *repairNode) responds() bool { return n.up && n.s.now >= n.silentUntil }

func (n *repairNode) start() {
	n.up, n.draining, n.boot = true, false, n.boot+1
	n.lanes, n.silences = [2]repairLane{}, map[string]int{}
	cfg := RepairConfig{Self: n.id}
	if n.s.mutation == noGrace {
		cfg.Grace = time.Second
	}
	n.machine = NewRepair(n.s.time(), cfg)
	for _, g := range n.s.groups {
		if !g.job && !g.pieces || g.known&n.bit != 0 {
			n.track(g, 0, time.Time{})
		}
	}
	n.refresh()
	for _, other := range n.s.nodes {
		if since, down := n.s.downSince[other.id]; down && !other.up {
			n.machine.SetAbsent(other.id, since)
		}
	}
	n.s.membersChanged()
}

func (n *repairNode) stop() {
	n.up, n.s.downSince[n.id] = false, n.s.time()
	// A node that has never seen this one does not notice its loss. Only the audit does.
	if n.s.nodesWhere(func(x *repairNode) bool { return x.up && !slices.Contains(x.storing, n.id) }) != 0 && !n.draining {
		for _, item := range n.s.items {
			if item.holders&n.bit != 0 {
				item.auditBy = n.s.now + seconds(auditEvery)
			}
		}
	}
	n.s.membersChanged()
}

func (n *repairNode) refresh() {
	n.view, n.storing, n.refreshAt = nil, nil, 0
	for _, other := range n.s.nodes {
		if other.up {
			n.view = append(n.view, member.Node{ID: other.id, Boot: other.boot, Draining: other.draining, Capacity: n.s.capacities[other.id]})
		}
		if other.member() {
			n.storing = append(n.storing, other.id)
		}
	}
	n.machine.SetRanking(n.s.time(), n.ranking(), n.ranking())
	n.machine.SetMembers(n.s.time(), n.mutateView())
	n.wake()
}

func (n *repairNode) wake() {
	for i := range n.lanes {
		if n.lanes[i].surveys == nil {
			n.lanes[i].at = n.s.now
		}
	}
}

func (n *repairNode) track(g *simGroup, copies int, since time.Time) {
	g.known |= n.bit
	n.machine.Track(n.s.time(), RepairGroup{Key: g.key, Copies: copies, Since: since, Want: g.want, Ledger: g.job && !g.running, Growing: g.running})
	n.wake()
}

func (n *repairNode) piecesChanged(g *simGroup) {
	n.track(g, min(safeCopies, len(n.storing)), n.s.time())
}

func (n *repairNode) step(priority RepairPriority) {
	s, lane := n.s, &n.lanes[priority]
	lane.at = s.now + 1 + s.rng.IntN(2)
	switch {
	case lane.surveys == nil:
		n.mutateMachine()
		keys := n.machine.Next(s.time(), priority, 4)
		n.checkNext(priority, keys)
		if len(keys) == 0 {
			lane.at = n.checkWake(priority)
		}
		for _, key := range keys {
			coordinator := n.machine.Coordinates(key) && !s.group(key).pieces
			survey := n.load(s.group(key), func(item *simItem) bool { return item.Kind == ItemLedger || item.Primary && coordinator })
			n.survey(survey, protocol.MaxCopies)
			lane.surveys, n.surveyed = append(lane.surveys, survey), append(n.surveyed, s.now)
		}
	case !lane.placed:
		lane.placed = true
		for _, survey := range lane.surveys {
			n.machine.Observe(*survey)
			plan := n.plan(*survey)
			n.checkPlan(survey, plan)
			for _, p := range plan {
				n.place(p)
			}
			if len(plan) > 0 {
				n.survey(survey, protocol.MaxCopies)
			}
			n.dropSurplus(survey)
		}
	default:
		for _, survey := range lane.surveys {
			n.machine.Done(s.time(), *survey)
			if n.silences[survey.Key]++; !survey.Incomplete {
				n.silences[survey.Key] = 0
			}
		}
		*lane = repairLane{}
		n.wake()
	}
}

// dropSurplus drops the pieces that a survey shows to be surplus, if a second one confirms that.
func (n *repairNode) dropSurplus(survey *Survey) {
	g, again := n.s.group(survey.Key), &Survey{Key: survey.Key, Items: n.surplus(*survey)}
	n.survey(again, protocol.MaxCopies)
	for _, surplus := range n.surplus(*again) {
		item := n.s.items[surplus.Root]
		n.s.logf("%s drops %s (%b)", string(n.id), string(item.Root), item.holders)
		n.checkDrop(g, item)
		item.holders &^= n.bit
		n.piecesChanged(g)
	}
}

// load returns the items of a group that this node holds or that always accepts.
func (n *repairNode) load(g *simGroup, always func(*simItem) bool) *Survey {
	survey := &Survey{Key: g.key}
	for _, item := range g.items {
		if item.holders&n.bit != 0 || always(item) {
			survey.Items = append(survey.Items, item.Item)
		}
	}
	return survey
}

// survey asks the members in growing waves, and stops for an item when it has enough holders.
func (n *repairNode) survey(survey *Survey, enough int) {
	order := n.order(survey.Key)
	survey.Holders = make([][]peer.ID, len(survey.Items))
	for from, size := 0, 3; from < len(order); from, size = from+size, 2*size {
		wave := slices.DeleteFunc(slices.Clone(order[from:min(from+size, len(order))]), func(id peer.ID) bool { return id == n.id })
		if from == 0 && n.member() {
			wave = append(wave, n.id)
		}
		for i, item := range survey.Items {
			found := len(survey.Holders[i])
			waitsItsTurn := item.Owner != "" || n.ranking()[n.id]
			if waitsItsTurn && slices.Index(order, n.id) >= from && slices.Contains(survey.Holders[i], n.id) {
				found-- // its own piece may be surplus
			}
			if want := min(item.Copies, enough); found >= want && (!item.Ranked || from >= want) {
				continue
			}
			for _, id := range wave {
				if other := n.s.node(id); other != n && !other.responds() {
					survey.Incomplete = true
				} else if n.s.items[item.Root].holders&other.bit != 0 {
					survey.Holders[i] = append(survey.Holders[i], id)
				}
			}
		}
	}
}

// place carries out a placement. A ranked one falls back to any member if a designated one fails.
func (n *repairNode) place(p RepairPlacement) {
	s, portables := n.s, n.ranking()
	order := portables.LastKeeping(s.capacities.Rank(p.Key, n.storing), p.Keep)
	responding := s.nodesWhere((*repairNode).responds)
	for _, root := range p.Roots {
		item := s.items[root]
		fill := func(ids []peer.ID, target int) {
			counts := responding & s.nodesWhere(func(x *repairNode) bool { return x.member() && slices.Contains(ids, x.id) })
			for _, id := range ids {
				to := s.node(id)
				rivals := item.holders & counts
				if !portables[id] && p.Kind != ItemLedger {
					rivals &= s.nodesWhere(func(x *repairNode) bool { return !portables[x.id] })
				}
				if rivals.size() < target && counts&^item.holders&to.bit != 0 && (!to.full || p.Kind == ItemLedger) {
					s.copyTo(to, item)
				}
			}
		}
		switch {
		case p.Kind == ItemLedger: // any node that knows the job can send what it has
			fill(lists.First(p.Copies, n.ranking().Last(s.capacities.Rank(p.Key, n.storing))), p.Copies)
		case item.holders&responding == 0:
		case p.Owner != "": // a node that does not take a piece passes it to the next
			for size := min(p.Target, len(order)); size <= len(order); size++ {
				fill(order[:size], p.Target)
			}
		case p.Ranked:
			fill(lists.First(p.Target, order), p.Target)
			fallthrough
		default:
			fill(order, p.Target)
		}
	}
}

// drain announces that the node leaves, waits for the views to catch up, and moves its data.
func (n *repairNode) drain(lastOnly bool) {
	s := n.s
	n.draining = true
	s.membersChanged()
	n.refresh()
	s.run(maxViewLag + s.rng.IntN(10))
	for _, g := range s.groups {
		if lastOnly && g.job && (n.machine.Safe(g.key) || s.mutation == alwaysSafe) {
			continue
		}
		survey := n.load(g, func(*simItem) bool { return false })
		survey.Holders = make([][]peer.ID, len(survey.Items))
		if lastOnly {
			n.survey(survey, 1)
		}
		for _, p := range n.machine.PlanDrain(*survey, lastOnly || s.mutation == shallowDrain) {
			n.place(p)
		}
	}
	n.checkDrained(lastOnly)
}

// collect drops the copies of pinned content that MayDrop allows.
func (n *repairNode) collect() {
	for _, g := range n.s.groups {
		for _, item := range g.items {
			if g.job || g.pieces || item.holders&n.bit == 0 {
				continue
			}
			var confirmed []peer.ID
			for _, other := range n.s.nodes {
				if other.responds() && item.holders&other.bit != 0 {
					confirmed = append(confirmed, other.id)
				}
			}
			ranking := n.ranking()
			if n.s.mutation == dropAlike {
				ranking = nil
			}
			mayDrop := ranking.MayDrop(rendezvous.Rank(g.key, n.storing), item.Copies, n.id, confirmed)
			if mayDrop || n.s.mutation == dropUnranked && len(confirmed) > item.Copies {
				n.checkDrop(g, item)
				item.holders &^= n.bit
				// A holder that this drop relies on may leave before a lagging coordinator has
				// ever seen it. Only the audit notices that.
				if n.s.nodesWhere(func(x *repairNode) bool { return x.up && x.refreshAt != 0 }) != 0 {
					item.auditBy = n.s.now + seconds(auditEvery)
				}
			}
		}
	}
}

type mutation string

// The mutations of repair. Each breaks one rule on all nodes.
const (
	noGrace       mutation = "a missing copy is replaced at once"
	endlessGrace  mutation = "every absent node delays every repair"
	lastCopyWaits mutation = "the last copy waits for the grace period"
	ignoreOneCopy mutation = "an item with one requested copy is duplicated"
	mostFirst     mutation = "items with the most copies go first"
	dropUnranked  mutation = "lower-ranked holders allow a copy to be dropped"
	countLeaving  mutation = "a draining node counts as a holder"
	shallowDrain  mutation = "a full drain leaves only one copy"
	alwaysSafe    mutation = "a node stops without checking for last copies"
	ignoreJoins   mutation = "the target does not rise when nodes join"
	silentIsLost  mutation = "a slow node is taken for a lost one"
	auditAll      mutation = "the audit surveys all groups at once"
	keepShortage  mutation = "the shortage of a former coordinator still counts"
	wakeAtOnce    mutation = "Wake returns a time that has passed"
	keepSurplus   mutation = "a piece stays on a node that it has moved from"
	dropMisplaced mutation = "a piece is dropped before it has moved"
	equalWeights  mutation = "repair ignores the capacities of nodes"
)

var repairMutations = []mutation{
	noGrace, endlessGrace, lastCopyWaits, ignoreOneCopy, mostFirst, dropUnranked, countLeaving,
	shallowDrain, alwaysSafe, ignoreJoins, silentIsLost, auditAll, keepShortage, wakeAtOnce,
	keepSurplus, dropMisplaced, equalWeights,
}

func (n *repairNode) mutateView() []member.Node {
	view := slices.Clone(n.view)
	switch n.s.mutation {
	case countLeaving:
		for i := range view {
			view[i].Draining = view[i].Draining && view[i].ID == n.id
		}
	case equalWeights:
		for i := range view {
			view[i].Capacity = 1
		}
	case ignoreJoins:
		view = slices.DeleteFunc(view, func(x member.Node) bool { return n.s.joined&n.s.node(x.ID).bit != 0 })
	}
	return view
}

func (n *repairNode) mutateMachine() {
	m, now := n.machine, n.s.time()
	switch n.s.mutation {
	case endlessGrace:
		for _, g := range m.groups {
			g.awaited = slices.Sorted(maps.Keys(m.absent))
		}
	case forgetLaptops:
		maps.DeleteFunc(m.absent, func(_ peer.ID, since time.Time) bool { return now.Sub(since) > m.cfg.Grace })
	case auditAll:
		for !now.Before(m.audit.at) {
			if m.advance(now); len(m.audit.keys) > 0 {
				m.audit.at = now
			}
		}
	}
}

func (n *repairNode) plan(survey Survey) []RepairPlacement {
	switch n.s.mutation {
	case silentIsLost:
		survey.Incomplete = false
	case ignoreOneCopy:
		survey.Items = slices.Clone(survey.Items)
		for i := range survey.Items {
			survey.Items[i].Copies = max(survey.Items[i].Copies, safeCopies)
		}
	}
	plan := n.machine.Plan(survey)
	switch {
	case n.s.mutation == mostFirst:
		slices.SortFunc(plan, func(a, b RepairPlacement) int { return cmp.Compare(b.Have, a.Have) })
	case n.s.mutation == lastCopyWaits && len(n.machine.absent) > 0:
		return nil
	}
	return plan
}

func (n *repairNode) surplus(survey Survey) []Item {
	switch n.s.mutation {
	case keepSurplus:
		return nil
	case dropMisplaced:
		order := n.machine.ranking(survey.Key)
		return slices.DeleteFunc(slices.Clone(survey.Items), func(item Item) bool { return !n.machine.misplaced(order, item, nil) })
	}
	return n.machine.Surplus(survey)
}

func (n *repairNode) shortage() protocol.Short {
	m := *n.machine
	if n.s.mutation == keepShortage {
		m.members = []peer.ID{n.id}
	}
	return m.Shortage()
}
