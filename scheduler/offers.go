package scheduler

import (
	"maps"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// offer is a batch of tasks on which some nodes have been asked to bid. It holds either ready
// tasks, or one straggler that needs a backup run.
type offer struct {
	backupFor peer.ID
	extra     bool           // it is for a replica that only spreads a service
	keys      []protocol.Key // sorted
	asked     []peer.ID
	bids      map[peer.ID]*protocol.Bid
	closes    time.Time
}

// offerBook holds the offers that await bids.
//
// Invariants:
//   - At most maxOffers offers are open, and a ready task is in at most one of them.
//   - An offer has bids only from the nodes that it asked.
type offerBook struct {
	open      map[uint64]*offer // by reservation number
	lastAward time.Time         // of any task
}

// has reports whether task k is in an open offer.
func (b *offerBook) has(k protocol.Key) bool {
	for _, o := range b.open {
		if _, found := slices.BinarySearchFunc(o.keys, k, protocol.Key.Compare); found {
			return true
		}
	}
	return false
}

func (b *offerBook) add(id uint64, o *offer) { b.open[id] = o }

// close removes an offer in order to award its tasks.
func (b *offerBook) close(id uint64) *offer {
	o := b.open[id]
	delete(b.open, id)
	return o
}

// clear removes all offers without awarding them.
func (b *offerBook) clear() { clear(b.open) }

func (b *offerBook) ids() []uint64 { return slices.Sorted(maps.Keys(b.open)) }

// awaited returns the nodes with an unanswered offer. They would give the same reply to a second one.
func (b *offerBook) awaited() map[peer.ID]bool {
	out := map[peer.ID]bool{}
	for _, o := range b.open {
		for _, id := range o.asked {
			if o.bids[id] == nil {
				out[id] = true
			}
		}
	}
	return out
}
