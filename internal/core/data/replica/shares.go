package replica

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

// Shares says which fraction of each piece the nodes have. It only chooses holders, whose copies a placement
// then completes and verifies, so it may be out of date.
type Shares map[protocol.CID]map[peer.ID]float64

func (s Shares) set(piece protocol.CID, id peer.ID, share float64) {
	if s[piece] == nil {
		s[piece] = map[peer.ID]float64{}
	}
	s[piece][id] = share
}

// Whole returns the number of nodes that have all of a piece.
func (s Shares) Whole(piece protocol.CID) (nodes int) {
	for _, share := range s[piece] {
		if share == 1 {
			nodes++
		}
	}
	return nodes
}

// wholeShares returns the shares of the pieces that have at least some holders.
func wholeShares(found Holders, copies int) Shares {
	shares := Shares{}
	for piece, holders := range found {
		if len(holders) < copies {
			continue
		}
		for _, id := range holders {
			shares.set(piece, id, 1)
		}
	}
	return shares
}

// PinnedShares returns the nodes that keep the pieces of a layout for a pin. Caches do not count.
func (s *Service) PinnedShares(ctx context.Context, layout storage.Layout, pin protocol.SegmentLease) Shares {
	items, storing := itemsOf(layout.Segments, layout.Inner, pin), s.cluster.Storing()
	held := make([][]bool, len(storing))
	fanout.Each(len(storing), storing, func(n int, id peer.ID) {
		held[n], _ = s.Inventory(ctx, id, items) // a node that does not respond holds nothing
	})

	shares := Shares{}
	for n, id := range storing {
		for i, has := range held[n] {
			if has {
				shares.set(items[i].Root, id, 1)
			}
		}
	}
	return shares
}

// LeafShares returns the nodes that have blocks of a layout that was never placed. This node must have the
// documents of the segments.
func (s *Service) LeafShares(ctx context.Context, layout storage.Layout) (Shares, error) {
	blocksOf := map[protocol.CID][]protocol.CID{}
	all := slices.Clone(layout.Inner)
	for _, c := range layout.Inner {
		blocksOf[c] = []protocol.CID{c}
	}
	for _, c := range layout.Segments {
		var segment protocol.Segment
		if err := storage.GetDoc(ctx, s.store, c, &segment); err != nil {
			return nil, err
		}
		blocksOf[c] = segment.Leaves
		all = append(all, segment.Leaves...)
	}
	slices.Sort(all)
	found := s.Find(ctx, Query{Blocks: slices.Compact(all)})

	shares := Shares{}
	for piece, blocks := range blocksOf {
		counts := map[peer.ID]int{}
		for _, c := range blocks {
			for _, id := range found[c] {
				counts[id]++
			}
		}
		for id, count := range counts {
			shares.set(piece, id, float64(count)/float64(len(blocks)))
		}
	}
	return shares, nil
}

// holdersFirst moves some holders to the front of a rank order, and keeps the order within both groups.
func holdersFirst(order, holders []peer.ID) []peer.ID {
	var first, rest []peer.ID
	for _, id := range order {
		if slices.Contains(holders, id) {
			first = append(first, id)
		} else {
			rest = append(rest, id)
		}
	}
	return append(first, rest...)
}

// pieceBatcher groups the pieces that go to the same nodes.
type pieceBatcher struct {
	self      peer.ID
	rank      func(piece protocol.CID) []peer.ID
	portables scheduler.Portables
}

// batches returns placements like p that cover some pieces.
func (b pieceBatcher) batches(p Placement, pieces []protocol.CID) (all []Placement) {
	open := map[string]int{} // the index of the latest batch of each class
	for _, c := range pieces {
		single, class, limit := b.plan(p, c)
		at, known := open[class]
		if !known || len(all[at].Roots) == limit {
			at = len(all)
			open[class] = at
			all = append(all, single)
		}
		all[at].Roots = append(all[at].Roots, c)
	}
	return all
}

// plan returns the placement of a piece, without its roots. Up to limit pieces of the same class can share it.
func (b pieceBatcher) plan(p Placement, piece protocol.CID) (_ Placement, class string, limit int) {
	p.Key = pieceKey(piece)
	p.Roots = nil
	ranked, shares := b.portables.Last(b.rank(piece)), p.Shares[piece]
	if len(shares) == 0 {
		withSubstitute := ranked[:min(p.Copies+1, len(ranked))] // for a full node
		return p, fmt.Sprint(withSubstitute), MaxPiecesPlaced
	}

	byShare := slices.SortedStableFunc(slices.Values(ranked), func(x, y peer.ID) int { return cmp.Compare(shares[y], shares[x]) })
	byShare = b.portables.Last(byShare)
	firstOf := func(order []peer.ID, n int) []peer.ID {
		return slices.Sorted(slices.Values(order[:min(n, len(order))]))
	}
	p.Keep = firstOf(byShare, p.Copies)
	if last := p.Leases[len(p.Leases)-1]; last.Pinned() {
		chosen, designated := firstOf(byShare, last.Copies), firstOf(ranked, last.Copies)
		p.Stays = !slices.Equal(b.portables.Stationary(chosen), b.portables.Stationary(designated))
	}

	p.among = []peer.ID{b.self} // it has the documents
	limit = MaxRoots
	if slices.ContainsFunc(p.Keep, func(id peer.ID) bool { return shares[id] < 1 }) {
		p.among = append(p.among, slices.Sorted(maps.Keys(shares))...)
		limit = MaxPiecesPlaced
	}
	return p, fmt.Sprint(p.Keep, p.among, p.Stays), limit
}
