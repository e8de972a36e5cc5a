package repair

import (
	"maps"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/scheduler/internal/lists"
	"github.com/meshnode/meshnode/scheduler/internal/rendezvous"
)

// Where portable nodes rank last, these rules are added:
//
//   - Copies on portable nodes count only for the part of a target that the stationary members cannot fill.
//     An item that no stationary member holds is therefore as urgent as a last copy.
//   - They count on whichever portable node has them, so they never move from one to another.
//   - While a stationary member holds an item, its copies on absent portable nodes count for PortableGrace.
//     absent.go says how those are known.

const (
	// PortableGrace is how long the copies of an absent portable node count. It covers a long weekend.
	PortableGrace = 4 * 24 * time.Hour
	// stationaryTries is how often a copy for a stationary node is attempted before it is left to the audit.
	// If that node is full, every group would otherwise be retried without end.
	stationaryTries = 3
)

// SetRanking sets the nodes that rank last as holders, and those that do as the coordinators of jobs. The two
// differ until the region has begun to rank its holders.
func (r *Repair) SetRanking(now time.Time, holders, coordinators rendezvous.Portables) {
	reranked := !maps.Equal(holders, r.holders)
	if !reranked && maps.Equal(coordinators, r.coordinators) {
		return
	}
	r.holders, r.coordinators = holders, coordinators
	r.countStationary()
	if reranked {
		r.recheckStationary(now)
	}
	r.reconsider(now)
}

func (r *Repair) countStationary() { r.stationary = len(r.holders.Stationary(r.members)) }

// noteArrivals reacts to the members in boots that are new.
func (r *Repair) noteArrivals(now time.Time, boots map[peer.ID]uint64) {
	if len(r.holders) == 0 {
		return
	}
	var portable, stationary bool
	for id := range boots {
		if _, present := r.boots[id]; !present {
			portable = portable || r.holders[id]
			stationary = stationary || !r.holders[id]
		}
	}

	if stationary && r.holders[r.cfg.Self] {
		r.recheckStationary(now)
	}
	for _, g := range r.groups {
		if portable && g.busy {
			g.missedReturn = true
		}
	}
}

// recheckStationary makes every group look for items that belong on a stationary node, and are not there.
func (r *Repair) recheckStationary(now time.Time) {
	r.recheckedAt = now
	for _, g := range r.groups {
		g.mayLackStationary = true
	}
}

// hasLongGrace reports whether the copies of a node count for PortableGrace.
func (r *Repair) hasLongGrace(id peer.ID) bool { return r.holders[id] }

// graceOf returns how long an absent node is remembered.
func (r *Repair) graceOf(id peer.ID) time.Duration {
	if r.hasLongGrace(id) {
		return max(r.cfg.Grace, PortableGrace)
	}
	return r.cfg.Grace
}

// expireAbsent ends the grace periods that are over, and schedules a review for the next.
func (r *Repair) expireAbsent(now time.Time) {
	clear(r.overdue)
	for id, since := range r.absent {
		short, long := since.Add(r.cfg.Grace), since.Add(r.graceOf(id))
		switch {
		case now.Before(short):
			r.review(short)
		case now.Before(long):
			r.overdue[id] = true
			r.review(long)
		default:
			r.giveUp(id)
		}
	}
}

// absentCopies counts the copies of an item that may return.
type absentCopies struct {
	expected int // all that delay a routine repair
	portable int // those among them that stand in for a second copy too
}

// absentCopiesOf estimates the absent copies of an item that some absent portable nodes hold. Those count only
// while a stationary member holds it too. During the usual grace period, any awaited node may have a copy.
func (r *Repair) absentCopiesOf(order *ranking, item Item, holders, awaited []peer.ID, onPortables int) absentCopies {
	var stationary, recent int
	for _, id := range awaited {
		switch {
		case !r.hasLongGrace(id):
			stationary++
		case !r.overdue[id]:
			recent++
		}
	}

	var portable int
	if portables := order.portables(item); len(portables) > 0 && len(portables.Stationary(holders)) > 0 {
		portable = min(onPortables, max(0, item.Copies-r.stationary))
	}
	return absentCopies{expected: stationary + max(recent, portable), portable: portable}
}

// portables returns the nodes that rank last for an item. A ledger can only be sent to its job's coordinators,
// so it has none while those rank alike.
func (o *ranking) portables(item Item) rendezvous.Portables {
	if item.Kind == ItemLedger && len(o.r.coordinators) == 0 {
		return nil
	}
	return o.r.holders
}

// withoutMisplaced leaves out the stationary holders of a ranked item that are not among the first target nodes.
func (o *ranking) withoutMisplaced(item Item, holders []peer.ID, target int) []peer.ID {
	if !item.Ranked {
		return holders
	}
	portables, designated := o.portables(item), lists.First(target, o.of(item))
	isMisplaced := func(id peer.ID) bool { return !portables[id] && !slices.Contains(designated, id) }
	return slices.DeleteFunc(slices.Clone(holders), isMisplaced)
}

// counting returns how many of an item's holders count toward a target.
func (o *ranking) counting(item Item, holders []peer.ID, target int) int {
	stationary := len(o.portables(item).Stationary(holders))
	onPortables := min(len(holders)-stationary, max(0, target-o.r.stationary))
	return stationary + onPortables
}

// exposed reports whether only portable nodes hold an item, although a stationary one is a member.
func (o *ranking) exposed(item Item, holders []peer.ID) bool {
	portables := o.portables(item)
	return len(portables) > 0 && o.r.stationary > 0 && len(holders) > 0 && len(portables.Stationary(holders)) == 0
}

// copiesToStationary reports whether this node brings an item to the stationary nodes without being responsible for it.
// The first holder may not know the item's group, and the coordinator may not know of the item yet, so both do.
func (r *Repair) copiesToStationary(order *ranking, item Item, holders []peer.ID) bool {
	if len(order.portables(item)) == 0 || len(holders) == 0 {
		return false
	}
	isFirst := slices.Index(lists.Among(order.of(item), holders), r.cfg.Self) == 0
	coordinates := item.Kind != ItemLedger && !order.segments && order.leads(r.cfg.Self)
	return isFirst || coordinates
}

// keptHolders returns the holders whose copies of an item stay where they are.
func (r *Repair) keptHolders(item Item, holders []peer.ID) (ids []peer.ID) {
	for _, id := range holders {
		followsRank := item.Ranked || item.Owner != ""
		if item.Stays || r.holders[id] && followsRank {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// RanksPortables reports whether some nodes rank last as holders.
func (r *Repair) RanksPortables() bool { return len(r.holders) > 0 }
