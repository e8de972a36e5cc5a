package scheduler

import (
	"cmp"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// Made are copies that a node has made for a placement.
type Made struct {
	To    peer.ID
	Roots []protocol.CID
}

// Placed is what a placement has come to.
type Placed struct {
	Copies int       // of the root that has fewest
	Want   int       // that there should be: as many as nodes live, at most
	All    []peer.ID // hold every root
	Lost   []protocol.CID
	Lacks  protocol.CID   // the first root that has not enough
	Short  []protocol.CID // all that have not
	Why    string         // the last trouble there was
	Made   []Made         // copies that there were not before
}

// Enough reports whether all roots have their copies, verified.
func (r *Placed) Enough() bool { return r.Want > 0 && r.Copies >= r.Want }

// Result is what the placement has come to.
func (p *Placement) Result() Placed {
	out := Placed{Copies: p.least(p.surely), Want: p.Copies(), Why: p.why, Made: p.made}
	for _, id := range p.order {
		if n := p.nodes[id]; !n.gone && len(n.sure) > 0 && !slices.Contains(n.sure, false) {
			out.All = append(out.All, id)
		}
	}
	sure := p.count(p.surely)
	for i, c := range p.roots {
		if sure[i] < out.Want {
			out.Lacks, out.Short = cmp.Or(out.Lacks, c), append(out.Short, c)
		}
		if p.round > 0 && !slices.ContainsFunc(p.order, func(id peer.ID) bool { n := p.nodes[id]; return n.seen > 0 && n.holds[i] }) {
			out.Lost = append(out.Lost, c)
		}
	}
	return out
}
