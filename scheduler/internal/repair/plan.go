package repair

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/lists"
)

// ItemKind says what it means to hold an item.
type ItemKind uint8

// The kinds of items.
const (
	ItemDAG    ItemKind = iota // a root and all blocks below it
	ItemBlock                  // one block, such as a node that links the parts of a result
	ItemLedger                 // the ledger of the ended job whose ID is the root
)

// Item is the desired state of one piece of data.
type Item struct {
	Root protocol.CID
	Kind ItemKind
	// Job is set for a task's result. A copy then counts only together with its receipt.
	Job protocol.CID
	// Owner is set for a piece of spread content. A copy then counts only together with the
	// protocol.SegmentLease that Owner, Copies and Until describe.
	Owner  protocol.CID
	Copies int
	// Until is how long a new holder must keep the copy. It is zero if a pin or a receipt keeps it.
	Until time.Time
	// Primary items are restored to all their copies. Others are only kept from being lost.
	Primary bool
	// Ranked items belong on the first nodes in the rank order of their group's key.
	Ranked bool
	// Stays is set instead of Ranked for a piece that remains on its holders. Their ranks decide only which
	// node restores a missing copy, and which drops a surplus one.
	Stays bool
	// Written is a lower bound on when the item was created, and may be zero. A portable node that has been
	// absent since before then has no copy.
	Written time.Time
}

// counted reports whether Shortage counts the item.
func (i Item) counted() bool { return i.Primary && i.Kind != ItemLedger }

// class returns what the item has in common with those that can be placed with it.
func (i Item) class() Item {
	i.Root, i.Written = "", time.Time{}
	return i
}

// Survey lists the items of a group with their holders.
type Survey struct {
	Key     string
	Items   []Item
	Holders [][]peer.ID // for each item
	// Incomplete says that a node that was asked did not respond, or that the items were unreadable.
	Incomplete bool
}

// RepairPlacement asks for roots of one class to be held by Target members.
type RepairPlacement struct {
	Item   // the class; Root is empty
	Key    string
	Roots  []protocol.CID
	Target int
	Have   int // the current number of copies
	// Keep lists the portable nodes that hold the roots. They rank before the other portable ones. With Stays,
	// it lists all holders.
	Keep []peer.ID
}

// replicaSet stands for the items of a group that have the same class and the same holders. A group
// typically has a few, so the memory of a Repair does not grow with the number of items, except for
// eight bytes each where portable nodes rank last.
type replicaSet struct {
	item    Item
	holders []incarnation
	count   int

	absent       absentHolders
	fingerprints []uint64 // of the items, sorted; only where portable nodes rank last
}

// incarnation is one boot of a node. A node may lose copies while it is down.
type incarnation struct {
	id   peer.ID
	boot uint64
}

// summarize reduces a survey to replica sets. It leaves out the surplus copies of ranked items and
// pieces, because their holders may drop them without notice.
func (r *Repair) summarize(g *repairGroup, s Survey) []replicaSet {
	type setKey struct {
		class                    Item
		holders, known, presumed string
	}
	var sets []replicaSet
	index := map[setKey]int{}
	order := r.ranking(s.Key)
	for i, item := range s.Items {
		ids := r.membersOf(s.Holders[i])
		absent := r.absentHoldersOf(g, s, item, s.Holders[i])
		if (item.Ranked || item.Stays) && len(ids) > item.Copies {
			ids = lists.First(item.Copies, lists.Among(order.of(item), ids))
		}
		slices.Sort(ids)
		key := setKey{item.class(), joinIDs(ids), joinIDs(absent.known), joinIDs(absent.presumed)}
		if item.Owner != "" { // a bucket has pieces of every large file
			key.class.Owner, key.class.Until = "", time.Time{}
		}
		at, known := index[key]
		if !known {
			at, index[key] = len(sets), len(sets)
			sets = append(sets, replicaSet{item: key.class, absent: absent})
			for _, id := range ids {
				sets[at].holders = append(sets[at].holders, incarnation{id, r.boots[id]})
			}
		}
		sets[at].count++
		if r.RanksPortables() {
			sets[at].fingerprints = append(sets[at].fingerprints, item.fingerprint())
		}
	}
	for _, set := range sets {
		slices.Sort(set.fingerprints)
	}
	return sets
}

// joinIDs returns a map key for some nodes.
func joinIDs(ids []peer.ID) string {
	var joined strings.Builder
	for _, id := range ids {
		joined.WriteString(string(id))
	}
	return joined.String()
}

func (r *Repair) membersOf(ids []peer.ID) []peer.ID {
	return slices.DeleteFunc(slices.Clone(ids), func(id peer.ID) bool { _, member := r.boots[id]; return !member })
}

func (r *Repair) liveHolders(set replicaSet) []peer.ID {
	var out []peer.ID
	for _, h := range set.holders {
		if boot, member := r.boots[h.id]; member && boot == h.boot {
			out = append(out, h.id)
		}
	}
	return out
}

// Coordinates reports whether this node is the coordinator of a group. A coordinator surveys all
// primary items. Other nodes survey only the items that they hold.
func (r *Repair) Coordinates(key string) bool { return r.ranking(key).leads(r.cfg.Self) }

// awaited returns the absent nodes that may return with copies of a group's items. Nodes that are
// known to hold none are left out. Otherwise a mesh in which some node is always absent would never
// restore a copy.
func (r *Repair) awaited(g *repairGroup) []peer.ID {
	var out []peer.ID
	for id := range r.absent {
		holds := func(set replicaSet) bool {
			return slices.ContainsFunc(set.holders, func(h incarnation) bool { return h.id == id })
		}
		unknown := g.assumed || g.partial || g.unsure
		held := slices.Contains(g.earlier, id) || slices.ContainsFunc(g.observed, holds)
		if unknown || held || slices.Contains(g.awaited, id) {
			out = append(out, id)
		}
	}
	slices.Sort(out)
	return out
}

// rememberHolders keeps what an incomplete survey cannot confirm, before it replaces observed. Otherwise a node
// that disappears during a survey would be awaited by groups that it has no part in.
func (g *repairGroup) rememberHolders(incomplete bool) {
	if !incomplete {
		g.earlier, g.unsure = nil, false
		return
	}
	g.unsure = g.unsure || g.assumed || g.partial
	for _, set := range g.observed {
		for _, h := range set.holders {
			if !slices.Contains(g.earlier, h.id) {
				g.earlier = append(g.earlier, h.id)
			}
		}
	}
}

// goal is what this node should do about an item now.
type goal struct {
	copies   int // the number to bring it to, or 0
	priority RepairPriority
	// onlyMoves says that the item survives the loss of a node, or wants one copy, and only lacks a stationary
	// holder. If that node is full, further attempts gain nothing.
	onlyMoves bool
}

// goalOf returns the goal of an item.
func (r *Repair) goalOf(order *ranking, item Item, holders []peer.ID, absent absentCopies) goal {
	responsible := item.Primary && r.responsible(order, item, holders)
	isSafe := len(holders)+absent.portable >= min(safeCopies, item.Copies)
	safe := min(safeCopies, item.Copies, order.size())
	if absent.portable > 0 { // they stand in for every copy that is not due on a stationary node
		safe = min(safe, r.stationary)
	}
	if len(holders) < safe && (responsible || slices.Contains(holders, r.cfg.Self)) {
		return goal{copies: safe, priority: RepairLastCopy, onlyMoves: isSafe}
	}

	var target int
	counted := holders
	switch {
	case responsible:
		target = min(max(item.Copies-absent.expected, safe), order.size())
		counted = order.withoutMisplaced(item, holders, target)
	case r.copiesToStationary(order, item, holders):
		target = min(safe, r.stationary)
	}
	switch {
	case order.counting(item, counted, target) >= target:
		return goal{priority: RepairRoutine}
	case order.exposed(item, holders):
		return goal{copies: target, priority: RepairLastCopy, onlyMoves: isSafe}
	}
	return goal{copies: target, priority: RepairRoutine, onlyMoves: isSafe && !responsible}
}

// responsible reports whether this node restores the missing copies of a primary item. A new
// coordinator does not know a job until it has the ledger, so the first holder sends that. The same
// goes for pieces.
func (r *Repair) responsible(order *ranking, item Item, holders []peer.ID) bool {
	if item.Kind != ItemLedger && !order.segments {
		return order.leads(r.cfg.Self)
	}
	ranked := lists.Among(order.of(item), holders)
	switch {
	case len(ranked) > 0:
		return ranked[0] == r.cfg.Self
	case !order.segments:
		return true
	}
	// Every copy of a piece is damaged, and the nodes with a lease on it do not know of each other. If those
	// are the designated nodes, the first is among them. Otherwise one of them is not designated.
	rank := slices.Index(order.holders(), r.cfg.Self)
	designated := rank >= 0 && rank < item.Copies
	return r.isMember() && (rank == 0 || item.Primary && !designated)
}

// Plan returns the placements that a survey calls for, fewest copies first.
func (r *Repair) Plan(s Survey) []RepairPlacement {
	g := r.groups[s.Key]
	if g == nil || g.missedReturn || s.Incomplete && g.silent < silentTries {
		return nil
	}
	order, awaited := r.ranking(s.Key), r.awaited(g)
	return r.placements(s, func(item *Item, holders []peer.ID) int {
		onPortables := r.countAbsent(replicaSet{absent: r.absentHoldersOf(g, s, *item, holders)})
		absent := r.absentCopiesOf(order, *item, holders, awaited, onPortables)
		goal := r.goalOf(order, *item, holders, absent)
		if goal.priority == RepairLastCopy && item.Kind != ItemLedger {
			item.Ranked = false // the existing copy counts wherever it is
		}
		return goal.copies
	})
}

// PlanDrain returns the placements that allow this node to leave. There is no grace period. With
// lastOnly, an item needs just one copy on another member.
func (r *Repair) PlanDrain(s Survey, lastOnly bool) []RepairPlacement {
	return r.placements(s, func(item *Item, holders []peer.ID) int {
		switch {
		case !lastOnly:
			return item.Copies // verified even if it seems to have enough
		case len(holders) == 0:
			item.Ranked = false
			return 1
		}
		return 0
	})
}

// placements groups the items for which target returns a positive number.
func (r *Repair) placements(s Survey, target func(item *Item, holders []peer.ID) int) []RepairPlacement {
	type batchKey struct {
		class        Item
		target, have int
		keep         string
	}
	var out []RepairPlacement
	index := map[batchKey]int{}
	for i, item := range s.Items {
		holders := r.membersOf(s.Holders[i])
		copies := target(&item, holders)
		if copies == 0 {
			continue
		}
		keep := r.keptHolders(item, holders)
		key := batchKey{item.class(), copies, len(holders), joinIDs(keep)}
		at, known := index[key]
		if !known {
			at, index[key] = len(out), len(out)
			out = append(out, RepairPlacement{Item: key.class, Key: s.Key, Target: copies, Have: key.have, Keep: keep})
		}
		out[at].Roots = append(out[at].Roots, item.Root)
	}
	slices.SortStableFunc(out, func(a, b RepairPlacement) int { return cmp.Compare(a.Have, b.Have) })
	return out
}

// Surplus returns the pinned pieces of a survey that this node may drop; see [MayDrop].
func (r *Repair) Surplus(s Survey) (surplus []Item) {
	order := r.ranking(s.Key)
	for i, item := range s.Items {
		if item.Owner != "" && item.Primary && r.holders.MayDrop(order.plain(), item.Copies, r.cfg.Self, s.Holders[i]) {
			surplus = append(surplus, item)
		}
	}
	return surplus
}

// misplaced reports whether an item is a pinned piece that belongs on other nodes than this one: the stationary
// ones that rank before it, and the portable ones among those that hold it.
func (r *Repair) misplaced(order *ranking, item Item, holders []peer.ID) bool {
	if !order.segments || !item.Primary {
		return false
	}
	if !slices.Contains(order.plain(), r.cfg.Self) {
		return true
	}
	successors := holders
	if !item.Stays {
		successors = slices.Concat(r.holders.Stationary(order.plain()), holders)
	}
	return r.holders.MayDrop(order.plain(), item.Copies, r.cfg.Self, successors)
}
