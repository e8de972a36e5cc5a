package placement

import (
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/lists"
)

// Spare makes a node the last resort as a source. New holders first ask the other holders, and then the relays, which
// may have only a part of a root. Call it before the first Tick.
func (p *Placement) Spare(id peer.ID, relays []peer.ID) {
	p.spared = id
	p.relays = relays
}

// addSource makes sure that sources lists a holder of root i. It returns false if there is no
// holder or the list is full.
func (p *Placement) addSource(sources *[]peer.ID, i int) bool {
	if p.scattered {
		*sources = lists.First(protocol.MaxSources, p.ids(func(n *placementNode) bool { return !n.gone }))
		return true
	}
	for from := range p.order {
		n := p.order[(from+p.sources)%len(p.order)]
		if n.gone || !p.reported(n, i) || slices.Contains(*sources, n.id) {
			continue
		}
		if n.id == p.spared && p.hasOtherHolder(n, i) {
			continue
		}
		if len(*sources) < maxSourcesNamed {
			*sources = append(*sources, n.id)
			p.sources++
		}
		break
	}
	return slices.ContainsFunc(*sources, func(id peer.ID) bool { return p.reported(p.nodes[id], i) })
}

func (p *Placement) hasOtherHolder(than *placementNode, i int) bool {
	return slices.ContainsFunc(p.order, func(n *placementNode) bool { return n != than && !n.gone && p.reported(n, i) })
}

// sparing adds the live relays to the sources of a request, and then the spared node, in case all others fail.
func (p *Placement) sparing(sources []peer.ID) []peer.ID {
	if p.spared == "" {
		return sources
	}
	relays := p.ids(func(n *placementNode) bool { return !n.gone && slices.Contains(p.relays, n.id) })
	others := lists.Without(lists.AppendNew(sources, relays...), p.spared)
	return append(lists.First(protocol.MaxSources-1, others), p.spared)
}
