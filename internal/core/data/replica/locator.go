package replica

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// Locator gives each stored range of an input to one of its holders, so that a split can gather what one worker
// reads from its own disk. It implements storage.SizedLocator.
type Locator struct {
	Service *Service
	Slots   map[peer.ID]int // of the nodes that can run the tasks
}

// Places implements storage.Locator. It takes all ranges to be of one size.
func (l Locator) Places(ctx context.Context, blocks []protocol.CID) map[protocol.CID]string {
	sizes := map[protocol.CID]int64{}
	for _, c := range blocks {
		sizes[c] = 1
	}
	return l.PlacesBySize(ctx, sizes)
}

// PlacesBySize implements storage.SizedLocator.
func (l Locator) PlacesBySize(ctx context.Context, sizes map[protocol.CID]int64) map[protocol.CID]string {
	return l.balance(sizes, l.Service.Find(ctx, Query{Blocks: slices.Collect(maps.Keys(sizes))}))
}

// balance gives each range, largest first, to the holder that would finish it soonest (Graham, "Bounds on
// Multiprocessing Timing Anomalies", 1969). Ranges that no worker holds get no place.
func (l Locator) balance(sizes map[protocol.CID]int64, found Holders) map[protocol.CID]string {
	largestFirst := func(a, b protocol.CID) int { return cmp.Or(cmp.Compare(sizes[b], sizes[a]), cmp.Compare(a, b)) }
	places, load := map[protocol.CID]string{}, map[peer.ID]int64{}
	for _, c := range slices.SortedFunc(maps.Keys(sizes), largestFirst) {
		workers := slices.DeleteFunc(slices.Clone(found[c]), func(id peer.ID) bool { return l.Slots[id] == 0 })
		if len(workers) == 0 {
			continue
		}
		finish := func(id peer.ID) float64 { return float64(load[id]+sizes[c]) / float64(l.Slots[id]) }
		best := slices.MinFunc(workers, func(a, b peer.ID) int { return cmp.Or(cmp.Compare(finish(a), finish(b)), cmp.Compare(a, b)) })
		load[best] += sizes[c]
		places[c] = best.String()
	}
	return places
}
