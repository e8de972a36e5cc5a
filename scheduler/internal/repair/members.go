package repair

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/member"
	"github.com/meshnode/meshnode/scheduler/internal/rendezvous"
)

// SetMembers sets the live members from nodes, leaving out those that drain or do not store.
func (r *Repair) SetMembers(now time.Time, nodes []member.Node) {
	boots, capacities, leaving := map[peer.ID]uint64{}, rendezvous.Capacities{}, 0
	for _, n := range nodes {
		if n.Stores() {
			boots[n.ID] = n.Boot
			if n.Capacity > 0 {
				capacities[n.ID] = n.Capacity
			}
			delete(r.absent, n.ID)
			delete(r.overdue, n.ID)
		} else if n.Draining {
			leaving++
		}
	}
	if leaving < r.leaving { // a drain has ended, and Shortage must count the copies that it made
		r.review(now.Add(memberDebounce))
	}
	r.leaving = leaving
	if !maps.Equal(capacities, r.capacities) {
		r.capacities = capacities
		r.review(now.Add(memberDebounce))
	}
	if maps.Equal(boots, r.boots) {
		return
	}
	for id, boot := range r.boots {
		current, present := boots[id]
		if !present {
			r.absent[id] = now
		}
		if !present || current != boot {
			r.lost[id] = now
		}
	}
	// No lower bound exceeds MaxCopies, so earlier losses cannot change a decision.
	latestFirst := func(a, b peer.ID) int { return cmp.Or(r.lost[b].Compare(r.lost[a]), cmp.Compare(a, b)) }
	losses := slices.SortedFunc(maps.Keys(r.lost), latestFirst)
	for _, id := range losses[min(len(losses), protocol.MaxCopies):] {
		delete(r.lost, id)
	}
	r.noteArrivals(now, boots)
	r.boots = boots
	r.members = slices.Sorted(maps.Keys(boots))
	r.countStationary()
	r.reconsider(now)
}

// reconsider follows a change of the members or of their order.
func (r *Repair) reconsider(now time.Time) {
	r.review(now.Add(memberDebounce))
	for _, g := range r.groups {
		g.silent, g.failures = 0, 0
		if g.busy {
			g.stale = true
		}
		if g.Want > 0 && len(g.observed) > 0 && !r.Coordinates(g.Key) {
			g.partial = true
		}
	}
}

// SetAbsent records a storing node that disappeared before this Repair was created.
func (r *Repair) SetAbsent(id peer.ID, since time.Time) {
	if _, member := r.boots[id]; !member {
		r.absent[id] = since
		r.review(since.Add(r.cfg.Grace))
		for _, g := range r.groups {
			g.awaited = append(g.awaited, id)
		}
	}
}

// EndGrace ends the grace period of the absent nodes that removed reports, because they cannot
// return with their copies.
func (r *Repair) EndGrace(now time.Time, removed func(peer.ID) bool) {
	for id := range r.absent {
		if removed(id) {
			r.giveUp(id)
			r.review(now.Add(memberDebounce))
		}
	}
}
