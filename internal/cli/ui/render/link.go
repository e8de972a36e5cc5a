package render

import (
	"cmp"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/api"
)

// linkCauses holds short texts for the values of api.Link.Cause. The doctor gives the details.
var linkCauses = map[string]string{
	"refused":     "connection refused",
	"silent":      "off or firewalled",
	"no_route":    "no route",
	"no_relay":    "no common relay",
	"proxy":       "proxy failed",
	"stalled":     "stalls, check the MTU",
	"turned_away": "it refuses this node",
	"rejected":    "not admitted",
	"out_of_date": "wrong clock",
	"other_node":  "another node answers",
	"stranger":    "another program answers",
	"no_address":  "no address",
}

// UnusualLink reports whether the link to a member is indirect, or has failed although the member has
// not left.
func UnusualLink(p api.Peer) bool {
	if p.Link.Kind == api.LinkRelayed || p.Link.Kind == api.LinkProxied {
		return true
	}
	return p.Link.Cause != "" && p.State != api.Left
}

// Link formats the link to a member. It takes the names of relays from all.
func Link(p api.Peer, all []api.Peer) string {
	switch {
	case p.Link.Kind == api.LinkDirect:
		return "direct"
	case p.Link.Kind == api.LinkProxied:
		return "proxy " + p.Link.Proxy
	case p.Link.Kind == api.LinkRelayed:
		var names []string
		for _, id := range p.Link.Relays {
			name := ShortID(id)
			if i := slices.IndexFunc(all, func(q api.Peer) bool { return q.ID == id }); i >= 0 {
				name = cmp.Or(all[i].Name, name)
			}
			names = append(names, name)
		}
		return "via " + strings.Join(names, ", ")
	case UnusualLink(p) && p.State == api.Older:
		return "none (" + linkCauses["rejected"] + ")"
	case UnusualLink(p):
		return "none (" + cmp.Or(linkCauses[p.Link.Cause], "dial failed") + ")"
	}
	return "-"
}
