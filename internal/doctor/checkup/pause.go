package checkup

import "github.com/meshnode/meshnode/api"

// pauses reports whether this node or other members are paused. Only a pause without an end is a
// problem, because it is easy to forget.
func pauses(own *api.Pause, peers []api.Peer) []Finding {
	var out []Finding
	switch {
	case own == nil:
	case own.Requested && own.Until == nil:
		out = append(out, problem("pause", Warn, "this node is paused "+own.String(), "let it run tasks again with: meshnode resume"))
	default:
		out = append(out, ok("pause", "this node is paused %s", own))
	}
	var names []string
	for _, p := range peers {
		if p.Paused && !p.Self {
			names = append(names, memberLabel(p.Name, p.ID))
		}
	}
	if len(names) > 0 {
		out = append(out, ok("pause", "%s paused: %s", count(len(names), "other member"), joinUpTo(names, maxNamed)))
	}
	return out
}
