package repair

import (
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/scheduler/internal/lists"
	"github.com/meshnode/meshnode/scheduler/internal/rendezvous"
)

// ranking is the rank order of the members for one key. It is computed on first use.
type ranking struct {
	r        *Repair
	key      string
	segments bool // the key is that of a bucket of pieces
	job      bool // the key is that of a job

	plainOrder, holderOrder, coordinatorOrder []peer.ID
}

func (r *Repair) ranking(key string) *ranking {
	_, segments := rendezvous.SegmentBucketOf(key)
	g := r.groups[key]
	return &ranking{r: r, key: key, segments: segments, job: g != nil && (g.Ledger || g.Growing)}
}

// plain returns the order that does not tell portable nodes apart.
func (o *ranking) plain() []peer.ID {
	if o.plainOrder == nil {
		o.plainOrder = o.r.capacities.Rank(o.key, o.r.members)
	}
	return o.plainOrder
}

// holders returns the order in which members get copies.
func (o *ranking) holders() []peer.ID {
	if o.holderOrder == nil {
		o.holderOrder = o.r.holders.Last(slices.Clone(o.plain()))
	}
	return o.holderOrder
}

// coordinators returns the order in which members coordinate the group. Only a job's own coordinators are sure
// to know it.
func (o *ranking) coordinators() []peer.ID {
	if !o.job {
		return o.holders()
	}
	if o.coordinatorOrder == nil {
		o.coordinatorOrder = o.r.coordinators.Last(slices.Clone(o.plain()))
	}
	return o.coordinatorOrder
}

// of returns the order of an item's holders.
func (o *ranking) of(item Item) []peer.ID {
	if item.Kind == ItemLedger {
		return o.coordinators()
	}
	return o.holders()
}

// size returns the number of members that can hold the group's items.
func (o *ranking) size() int {
	if o.segments {
		return len(o.r.capacities)
	}
	return len(o.r.members)
}

// leads reports whether a node coordinates the group. Only its holders know of a piece, so every node
// coordinates the pieces that it holds.
func (o *ranking) leads(id peer.ID) bool {
	return o.segments || slices.Contains(lists.First(1, o.coordinators()), id)
}
