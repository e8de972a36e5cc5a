package repair

import (
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// Shortage counts the pinned roots, pieces and job results that this node coordinates and that have fewer
// copies than requested.
func (r *Repair) Shortage() protocol.Short {
	var total protocol.Short
	for _, g := range r.groups {
		var short protocol.Short
		order := r.ranking(g.Key)
		for _, set := range g.observed {
			holders := r.liveHolders(set)
			if r.countsAsShort(order, set.item, holders) {
				short = AddShortage(short, protocol.Short{Roots: set.count, Copies: len(holders)})
			}
		}
		switch {
		case short.Roots == 0:
		case order.segments:
			short.Roots, short.Segments = 0, short.Roots
		case g.Ledger: // a job has one result, whatever the number of parts
			short.Roots, short.Results = 0, 1
		}
		total = AddShortage(total, short)
	}
	return total
}

// countsAsShort reports whether an item belongs in this node's Shortage.
func (r *Repair) countsAsShort(order *ranking, item Item, holders []peer.ID) bool {
	return item.counted() && len(holders) < item.Copies && r.responsible(order, item, holders)
}

// AddShortage returns the sum of two counts, with the lower number of copies.
func AddShortage(a, b protocol.Short) protocol.Short {
	switch {
	case a.Roots+a.Results+a.Segments == 0:
		return b
	case b.Roots+b.Results+b.Segments == 0:
		return a
	}
	return protocol.Short{Roots: a.Roots + b.Roots, Results: a.Results + b.Results, Segments: a.Segments + b.Segments, Copies: min(a.Copies, b.Copies)}
}
