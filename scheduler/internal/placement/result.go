package placement

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// Made lists the copies that a node made for a placement.
type Made struct {
	To    peer.ID
	Roots []protocol.CID
}

// Placed is the outcome of a placement.
type Placed struct {
	Copies int            // the lowest number of copies of any root
	Want   int            // the target, which is at most the number of live nodes
	All    []peer.ID      // the nodes that hold every root
	Lost   []protocol.CID // the roots that no node holds; none while some node may still answer
	Lacks  protocol.CID   // the first root of Short, or the first that lacks a stationary copy
	Short  []protocol.CID // all roots with too few copies, or without the stationary one that they need
	Why    string         // the last error
	Made   []Made         // the new copies
	Full   bool           // some node had no space
	// Holders lists the nodes whose copies count, for each root.
	Holders [][]peer.ID
	// Nodes is the number of live nodes whose copies would count. Unlike Want, it includes the full ones.
	Nodes int
	// Skipped lists the stationary nodes that were full, if some root is therefore only on portable ones.
	Skipped []peer.ID
	// LacksStationary says that some root is only on portable nodes, although a stationary one has room.
	LacksStationary bool
}

// Enough reports whether all roots have enough verified copies.
func (r *Placed) Enough() bool { return r.Want > 0 && r.Reaches(r.Want) }

// Reaches reports whether all roots have a number of verified copies, and none lacks a stationary one.
func (r *Placed) Reaches(copies int) bool { return r.Copies >= copies && !r.LacksStationary }

// holdersText describes the holders of Lacks, as the subject and verb of a sentence.
func (r *Placed) holdersText() string {
	if r.LacksStationary {
		return "no stationary node holds"
	}
	return fmt.Sprintf("only %d of %d nodes hold", r.Copies, r.Want)
}

// Result returns the outcome of the placement.
func (p *Placement) Result() Placed {
	out := Placed{Copies: len(p.order), Want: p.Copies(), Why: p.why, Made: p.made}
	out.All = p.ids(func(n *placementNode) bool {
		return !n.gone && len(n.verified) > 0 && !slices.Contains(n.verified, false)
	})
	out.Full = slices.ContainsFunc(p.order, func(n *placementNode) bool { return n.full })
	out.Nodes = len(p.ids(func(n *placementNode) bool { return n.counts && !n.offline }))
	sure := p.count(p.verified)
	hasHeardAll := p.round > 0 && !slices.ContainsFunc(p.order, func(n *placementNode) bool { return n.open > 0 && n.seen == 0 })
	for i, c := range p.roots {
		out.Holders = append(out.Holders, p.ids(func(n *placementNode) bool { return n.usable() && p.verified(n, i) }))
		holds := p.verified
		if sure[i] == 0 { // a placement that cannot reach its target verifies nothing
			holds = p.reported
		}
		lacksStationary := p.round > 0 && p.isOnlyOnPortables(i, holds)
		if lacksStationary && !out.LacksStationary {
			out.LacksStationary, out.Lacks = true, c
		}
		out.Copies = min(out.Copies, sure[i])
		if sure[i] < out.Want || lacksStationary {
			out.Lacks = cmp.Or(out.Lacks, c)
			out.Short = append(out.Short, c)
		}
		if hasHeardAll && !slices.ContainsFunc(p.order, func(n *placementNode) bool { return n.seen > 0 && n.holds[i] }) {
			out.Lost = append(out.Lost, c)
		}
	}
	out.Skipped = p.skipped(out.Holders)
	return out
}
