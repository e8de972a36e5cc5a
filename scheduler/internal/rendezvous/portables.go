package rendezvous

import (
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/lists"
)

// Portables is a set of nodes that rank after all others. It may be nil.
type Portables map[peer.ID]bool

// Last moves the portable nodes to the end of a ranking, in place, and keeps the order within each group.
func (p Portables) Last(ranked []peer.ID) []peer.ID {
	if len(p) == 0 {
		return ranked
	}
	slices.SortStableFunc(ranked, func(a, b peer.ID) int {
		switch {
		case p[a] == p[b]:
			return 0
		case p[a]:
			return 1
		}
		return -1
	})
	return ranked
}

// Stewards is like the function [Stewards], with the portable nodes last.
func (p Portables) Stewards(job protocol.CID, copies int, members []peer.ID) []peer.ID {
	return lists.First(copies, p.Last(Rank(string(job), members)))
}
