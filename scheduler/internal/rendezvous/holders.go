package rendezvous

import (
	"maps"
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

// HolderRanking says how a region ranks the holders of data. The zero value ranks all nodes alike. Its sets
// must not change once it is in use.
type HolderRanking struct {
	// Portables holds the nodes that rank last. It includes Unaware.
	Portables Portables
	// Unaware holds the storing members whose release ranks all nodes alike. Such a node drops its copy on the
	// word of laptops, so it cannot serve as a stationary one.
	Unaware map[peer.ID]bool
}

// Equal reports whether two rankings are the same.
func (h HolderRanking) Equal(other HolderRanking) bool {
	return maps.Equal(h.Portables, other.Portables) && maps.Equal(h.Unaware, other.Unaware)
}

// Rank is like the function [Rank], with the portable nodes last.
func (h HolderRanking) Rank(key string, members []peer.ID) []peer.ID {
	return h.Portables.Last(Rank(key, members))
}

// MayDrop reports whether self may drop its copy of a ranked item, which requires enough of the members
// that rank before it to have confirmed theirs. Counting only those members keeps two holders from each
// relying on the other. All members rank before a node that is not one. Plain lists the members as a
// node ranks them that does not tell portable ones apart.
//
// An unaware member restores the copies of the first nodes in that order, and drops its own unless it is one
// of them. While there is such a member, those nodes therefore keep their copies, and its word counts only if
// it is one of them.
func (h HolderRanking) MayDrop(plain []peer.ID, copies int, self peer.ID, confirmed []peer.ID) bool {
	if len(h.Unaware) > 0 {
		designated := lists.First(copies, plain)
		if slices.Contains(designated, self) {
			return false
		}
		mayDropToo := func(id peer.ID) bool { return h.Unaware[id] && !slices.Contains(designated, id) }
		confirmed = slices.DeleteFunc(slices.Clone(confirmed), mayDropToo)
	}

	before := h.Portables.Last(slices.Clone(plain))
	if at := slices.Index(before, self); at >= 0 {
		before = before[:at]
	}
	return len(lists.Among(before, confirmed)) >= max(1, min(copies, len(plain)))
}
