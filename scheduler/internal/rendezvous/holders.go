package rendezvous

import (
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/scheduler/internal/lists"
)

// Stationary returns those of some nodes that are not portable, in the same order.
func (p Portables) Stationary(ids []peer.ID) []peer.ID {
	return slices.DeleteFunc(slices.Clone(ids), func(id peer.ID) bool { return p[id] })
}

// LastKeeping is like Last, and puts the holders first among the portable nodes. Laptops come and go all
// day, so a copy stays on the one that has it.
func (p Portables) LastKeeping(ranked, holders []peer.ID) []peer.ID {
	if len(p) == 0 {
		return ranked
	}
	others := Portables{}
	for _, id := range ranked {
		others[id] = p[id] && !slices.Contains(holders, id)
	}
	return others.Last(p.Last(ranked))
}

// MayDrop reports whether self may drop its copy of a ranked item, which requires enough of the members
// that rank before it to have confirmed theirs. Counting only those members keeps two holders from each
// relying on the other. All members rank before a node that is not one. Plain lists the members as a
// node ranks them that does not tell portable ones apart.
func (p Portables) MayDrop(plain []peer.ID, copies int, self peer.ID, confirmed []peer.ID) bool {
	before := p.Last(slices.Clone(plain))
	if at := slices.Index(before, self); at >= 0 {
		before = before[:at]
	}
	return len(lists.Among(before, confirmed)) >= max(1, min(copies, len(plain)))
}
