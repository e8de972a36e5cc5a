package checkup

import (
	"strings"

	"github.com/meshnode/meshnode/api"
)

// voters reports whether the keys work, and on which nodes.
func voters(v api.Voters) (out []Finding) {
	if finding, isKnown := quorum(v); isKnown {
		out = append(out, finding)
	}
	if v.Unsynced != "" {
		out = append(out, problem("keys", Warn,
			"this node wrote keys while it was away during the upgrade, and the other nodes never got them; they are in "+v.Unsynced,
			"write those that still matter with meshnode kv put, and delete the file"))
	}
	return out
}

func quorum(v api.Voters) (_ Finding, isKnown bool) {
	const startOrRemove = "start or reconnect them; remove one that is lost permanently with: meshnode member remove NAME"
	held := "held by the voters " + strings.Join(v.Nodes, ", ")
	if len(v.Nodes) == 1 {
		held = "held by the voter " + v.Nodes[0]
	}

	switch {
	case len(v.Rivals) > 0:
		var groups []string
		for _, nodes := range v.Rivals {
			groups = append(groups, "("+strings.Join(nodes, ", ")+")")
		}
		return problem("keys", Bad,
			"unavailable, because these sets of voters have each written keys without the others: "+strings.Join(groups, " and "),
			"choose the set whose keys should count, and remove the nodes of the others with: meshnode member remove NAME"), true
	case len(v.Awaited) > 0:
		return problem("keys", Warn,
			"a partition can still give a key two values, until these nodes are upgraded and online: "+firstFew(v.Awaited),
			"upgrade and start them; remove one that is lost permanently with: meshnode member remove NAME"), true
	case len(v.Needed) > 0:
		return problem("keys", Bad, "unavailable without these offline nodes: "+firstFew(v.Needed), startOrRemove), true
	case len(v.Critical) > 0:
		return ok("keys", "%s; they stop if %s fails", held, strings.Join(v.Critical, " or ")), true
	}
	return ok("keys", "%s; any one of them may fail", held), len(v.Nodes) > 0
}
