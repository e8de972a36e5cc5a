package checkup

import (
	"maps"
	"slices"
	"strings"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/net/mesh"
)

// regions reports the other regions that this node cannot reach.
func regions(h mesh.Health) (out []Finding) {
	for _, name := range slices.Sorted(maps.Keys(h.Unreached)) {
		text := "no member of the region " + name + " can be reached"
		hint := "check that one is running, and that both sites can reach some member"
		if f := h.Unreached[name].Failure; f != nil {
			var reason string
			reason, hint = Why(f)
			text += ": " + reason
		}
		out = append(out, problem("peers", Warn, text, hint))
	}
	return out
}

// links reports how this node is connected to the members of its region, and to those of others.
func links(h mesh.Health) []Finding {
	names := map[peer.ID]string{}
	for _, c := range h.Contacts {
		names[c.ID] = c.Name
	}
	direct := 0
	var indirect []Finding
	for _, l := range h.Links {
		member := memberLabel(names[l.Peer], l.Peer)
		switch l.Kind {
		case api.LinkDirect:
			direct++
		case api.LinkProxied:
			indirect = append(indirect, ok("links", "%s is connected through the proxy %s", member, l.Proxy))
		case api.LinkRelayed:
			var relays []string
			for _, p := range l.Relays {
				relays = append(relays, memberLabel(names[p], p))
			}
			indirect = append(indirect, ok("links", "%s is relayed through %s", member, strings.Join(relays, " and ")))
		}
	}
	var out []Finding
	if direct > 0 {
		out = append(out, ok("links", "%s connected directly", count(direct, "member")))
	}
	if len(indirect) > maxNamed {
		more := ok("links", "and %d more through relays or a proxy; see them all with: meshnode peer ls", len(indirect)-maxNamed)
		indirect = append(indirect[:maxNamed], more)
	}
	return append(out, indirect...)
}
