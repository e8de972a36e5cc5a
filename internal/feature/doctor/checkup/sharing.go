package checkup

import (
	"fmt"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
)

// sharedDisks reports the storing members whose copies would be lost together.
func sharedDisks(groups [][]peer.ID, peers []api.Peer) (out []Finding) {
	names := map[peer.ID]string{}
	for _, p := range peers {
		names[p.ID] = p.Name
	}
	for _, group := range groups[:min(len(groups), maxNamed)] {
		var labels []string
		for _, id := range group {
			labels = append(labels, memberLabel(names[id], id))
		}
		text := fmt.Sprintf("%s keep their copies on one disk, which would lose them together: %s",
			count(len(group), "member"), firstFew(labels))
		out = append(out, problem("disks", Warn, text,
			"let only one of them store data: drain and remove the others, and invite them again with --roles submit,work"))
	}
	return out
}

// owner reports whether this node belongs to the person that it has asked for.
func owner(o api.Ownership, self peer.ID) []Finding {
	const check = "owner"
	switch {
	case o.Person != "":
		return []Finding{ok(check, "this node belongs to %s", o.Person)}
	case o.AsksFor == "":
		return nil
	case o.Conflict:
		return []Finding{problem(check, Warn,
			fmt.Sprintf("this node has no owner, because the records about %s conflict or are no longer valid", o.AsksFor),
			fmt.Sprintf("meshnode member ls shows which nodes ask for that name; have an admin remove any that is not %[1]s's; "+
				"only if all of them are, ask again on all but one: meshnode member owner %[1]s", o.AsksFor))}
	}
	return []Finding{problem(check, Warn, fmt.Sprintf("this node has asked to belong to %s, and has not been accepted", o.AsksFor),
		fmt.Sprintf(`run the command "member accept %[2]s" on a machine of %[1]s, or on an admin if %[1]s has no machine`, o.AsksFor, self))}
}
