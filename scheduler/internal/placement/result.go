package placement

import (
	"cmp"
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
	Copies int       // the lowest number of copies of any root
	Want   int       // the target, which is at most the number of live nodes
	All    []peer.ID // the nodes that hold every root
	Lost   []protocol.CID
	Lacks  protocol.CID   // the first root with too few copies
	Short  []protocol.CID // all roots with too few copies
	Why    string         // the last error
	Made   []Made         // the new copies
	Full   bool           // some node had no space
	// Holders lists the nodes whose copies count, for each root.
	Holders [][]peer.ID
	// Nodes is the number of live nodes whose copies would count. Unlike Want, it includes the full ones.
	Nodes int
	// Skipped lists the stationary nodes that were full, if some root is therefore only on portable ones.
	Skipped []peer.ID
}

// Enough reports whether all roots have enough verified copies.
func (r *Placed) Enough() bool { return r.Want > 0 && r.Copies >= r.Want }

// Result returns the outcome of the placement.
func (p *Placement) Result() Placed {
	out := Placed{Copies: len(p.order), Want: p.Copies(), Why: p.why, Made: p.made}
	out.All = p.ids(func(n *placementNode) bool {
		return !n.gone && len(n.verified) > 0 && !slices.Contains(n.verified, false)
	})
	out.Full = slices.ContainsFunc(p.order, func(n *placementNode) bool { return n.full })
	out.Nodes = len(p.ids(func(n *placementNode) bool { return n.counts && !n.offline }))
	sure := p.count(p.verified)
	for i, c := range p.roots {
		out.Holders = append(out.Holders, p.ids(func(n *placementNode) bool { return n.usable() && p.verified(n, i) }))
		if sure[i] > 0 && p.lacksStationaryCopy(i, p.verified) {
			sure[i] = min(sure[i], out.Want-1)
		}
		out.Copies = min(out.Copies, sure[i])
		if sure[i] < out.Want {
			out.Lacks = cmp.Or(out.Lacks, c)
			out.Short = append(out.Short, c)
		}
		if p.round > 0 && !slices.ContainsFunc(p.order, func(n *placementNode) bool { return n.seen > 0 && n.holds[i] }) {
			out.Lost = append(out.Lost, c)
		}
	}
	out.Skipped = p.skipped(out.Holders)
	return out
}
