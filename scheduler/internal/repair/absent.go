package repair

import (
	"hash/fnv"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// An absent portable node counts only for the items that it holds. A survey cannot ask it, so each survey
// inherits what the previous one knew about each item.
//
// Nothing is known about an item that no survey has covered, as after a restart. Its copies are then presumed to
// be on the nodes that have left since it was written, or else a restart at night would copy everything in the
// morning. A presumption ends when the node returns, or when any portable node is given up.

// absentHolders lists the portable nodes that did not answer a survey, and that hold an item. Both lists are
// sorted. They may include members, which count only once they are absent.
type absentHolders struct{ known, presumed []peer.ID }

// fingerprint identifies an item within its group.
func (i Item) fingerprint() uint64 {
	h := fnv.New64a()
	h.Write([]byte{byte(i.Kind)})
	h.Write([]byte(i.Root))
	h.Write([]byte(i.Owner))
	return h.Sum64()
}

// setOf returns the replica set in which the last survey found an item, or nil.
func (g *repairGroup) setOf(item Item) *replicaSet {
	fingerprint := item.fingerprint()
	for i := range g.observed {
		if _, found := slices.BinarySearch(g.observed[i].fingerprints, fingerprint); found {
			return &g.observed[i]
		}
	}
	return nil
}

// absentHoldersOf returns the portable nodes that hold an item, besides the members among those that a survey has
// found.
func (r *Repair) absentHoldersOf(g *repairGroup, s Survey, item Item, found []peer.ID) (a absentHolders) {
	if !r.RanksPortables() {
		return a
	}
	holders := r.membersOf(found)
	// A member that is not among the holders has no copy, unless the survey has missed it.
	mayMissMembers := s.Incomplete || g.stale
	isUnseen := func(id peer.ID) bool {
		_, absent := r.absent[id]
		_, member := r.boots[id]
		return r.hasLongGrace(id) && (absent || member && mayMissMembers && !slices.Contains(holders, id))
	}

	a.known = slices.Clone(found) // some may have left since
	written := item.Written
	if set := g.setOf(item); set != nil {
		a.known = append(a.known, set.absent.known...)
		for _, h := range set.holders {
			a.known = append(a.known, h.id)
		}
		a.presumed = slices.Clone(set.absent.presumed)
	} else {
		written = latest(written, g.coveredUntil)
		a.presumed = r.presumedHolders(written)
	}

	a.known = slices.DeleteFunc(a.known, func(id peer.ID) bool { return !isUnseen(id) })
	slices.Sort(a.known)
	a.known = slices.Compact(a.known)
	a.presumed = slices.DeleteFunc(a.presumed, func(id peer.ID) bool {
		since, absent := r.absent[id]
		leftBefore := absent && written.After(since)
		return !isUnseen(id) || leftBefore || slices.Contains(a.known, id)
	})
	if len(holders)+len(a.known) >= item.Copies { // all copies are accounted for
		a.presumed = nil
	}
	return a
}

// presumedHolders returns the candidates for an item that was written no earlier than a time. There are none if
// its copies may have been on a node that was given up.
func (r *Repair) presumedHolders(written time.Time) (ids []peer.ID) {
	if !r.givenUp.IsZero() && !written.After(r.givenUp) {
		return nil
	}
	for id := range r.holders {
		ids = append(ids, id)
	}
	slices.Sort(ids)
	return ids
}

// giveUp stops waiting for an absent node. If it is portable, it may have had the copies that others are
// presumed to have.
func (r *Repair) giveUp(id peer.ID) {
	since := r.absent[id]
	delete(r.absent, id)
	wasAwaited := since.Add(r.graceOf(id)).After(r.started)
	if !r.hasLongGrace(id) || !wasAwaited {
		return
	}

	r.givenUp = latest(r.givenUp, since)
	for _, g := range r.groups {
		for i := range g.observed {
			g.observed[i].absent.presumed = nil
		}
	}
}

// countAbsent returns how many of the portable nodes that hold the items of a set are absent.
func (r *Repair) countAbsent(set replicaSet) (copies int) {
	ids := slices.Concat(set.absent.known, set.absent.presumed)
	for _, h := range set.holders {
		ids = append(ids, h.id)
	}
	for _, id := range ids {
		if _, absent := r.absent[id]; absent && r.hasLongGrace(id) {
			copies++
		}
	}
	return copies
}
