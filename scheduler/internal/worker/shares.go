package worker

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/alloc"
)

// An owner's share of a node is the largest fraction that it takes of any one resource: slots, memory, GPUs or a named
// one (Ghodsi et al., "Dominant Resource Fairness", 2011). It is counted in slots' worth, so that half of the GPUs
// weigh as much as half of the slots.

// usageHalfLife is how fast a node forgets who has used it.
const usageHalfLife = 4 * time.Hour

// owner identifies one of the parties that share a node. A submitter's scripts are apart from its other
// work, which would otherwise wait for all of them. Each worker decides by itself which person a submitter
// belongs to.
type owner struct {
	submitter peer.ID
	scripts   bool
	givesWay  bool // its scripts are preemptible
}

func ownerOf(t *protocol.Turn) owner { return owner{t.Submitter, t.Script, givesWay(t)} }

func (c Caller) owner() owner { return owner{submitter: cmp.Or(c.Account, c.Peer)} }

// share is an owner's use of the node.
type share struct {
	taken   float64 // what it takes now
	used    float64 // the same times seconds, for the tasks that ended while others waited, with decay
	tickets int
	rank    int // lower goes first
}

// holding is a part of a node.
type holding struct {
	cores int
	pool  *alloc.Pool
}

// worth returns the dominant share of a holding on a node with the given slots.
func (h *holding) worth(slots int) float64 {
	return max(float64(h.cores), h.pool.DominantShare()*float64(slots))
}

// holdings returns what the running tasks and pool workers of each owner take, and the slots of its open bids.
func (w *Worker) holdings() map[owner]*holding {
	all := map[owner]*holding{}
	add := func(o owner, cores int, g alloc.Grant) {
		if all[o] == nil {
			all[o] = &holding{pool: w.pool.Empty()}
		}
		all[o].cores += cores
		all[o].pool.Claim(g)
	}
	for i := range w.running {
		x := &w.running[i]
		add(ownerOf(&x.turn), x.cores(w.slots), x.grant)
	}
	for _, l := range w.leases {
		add(l.by.owner(), 0, l.grant)
	}
	for _, r := range w.reserved {
		add(r.owner, r.cores, alloc.Grant{})
	}
	return all
}

// fairCount returns how many tasks a ticket may take before its owner has passed that of a later ticket, which could
// start instead. Without this limit, slots that become free together would all go to one owner.
func (f *forecast) fairCount(t *ticket, later []*ticket) int {
	g, fits := f.find(t)
	isQueuedFairly := t.mayQueue() && t.capacity > f.w.slots // see fairQueue
	if !fits || isQueuedFairly {
		return math.MaxInt
	}

	l := &f.w.waitlist
	for _, x := range later {
		if x.owner.givesWay != t.owner.givesWay || x.foreign != t.foreign || l.level(x) != l.level(t) {
			break
		}
		if x.owner == t.owner || f.passesOver(x) {
			continue
		}
		if _, couldStart := f.find(x); couldStart {
			one := holding{cores: t.cores, pool: f.pool.Empty()}
			one.pool.Claim(g)
			return 1 + int(max(0, x.share.taken-t.share.taken)/one.worth(f.w.slots))
		}
	}
	return math.MaxInt
}

// charge adds a task that has ended to its owner's use.
func (w *Worker) charge(x *workItem, took time.Duration) {
	if len(w.waitlist.tickets) == 0 {
		return
	}
	h := holding{cores: x.cores(w.slots), pool: w.pool.Empty()}
	h.pool.Claim(x.grant)
	w.waitlist.shareOf(ownerOf(&x.turn)).used += h.worth(w.slots) * took.Seconds()
}

func (l *waitlist) shareOf(o owner) *share {
	if l.shares[o] == nil {
		l.shares[o] = &share{}
	}
	return l.shares[o]
}

// rankShares orders the owners by what they take, and then by their recent use. It reports whether that changes the
// order of tickets.
func (l *waitlist) rankShares(now time.Time, holdings map[owner]*holding, slots int) (moved bool) {
	decay := math.Exp2(-float64(max(0, now.Sub(l.ranked))) / float64(usageHalfLife))
	l.ranked = now
	for _, s := range l.shares {
		s.taken = 0
		s.used *= decay
	}
	for o, h := range holdings {
		l.shareOf(o).taken = h.worth(slots)
	}
	if l.holder != nil {
		l.holder.share.taken = -1
	}

	byUse := func(a, b *share) int { return cmp.Or(cmp.Compare(a.taken, b.taken), cmp.Compare(a.used, b.used)) }
	all := slices.SortedFunc(maps.Values(l.shares), byUse)
	for i, s := range all {
		rank := i
		if i > 0 && byUse(all[i-1], s) == 0 {
			rank = all[i-1].rank
		}
		if s.tickets > 0 && s.rank != rank {
			moved = true
		}
		s.rank = rank
	}
	return moved
}

// forgetIdle drops the owners that no longer affect the order.
func (l *waitlist) forgetIdle() {
	maps.DeleteFunc(l.shares, func(_ owner, s *share) bool { return s.tickets == 0 && s.taken == 0 && s.used < 1 })
}
