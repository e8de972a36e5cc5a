package checkup

import (
	"fmt"
	"maps"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/net/mesh"
)

// duplicateHint is the fix for a duplicate identity. Only the user knows which node is the copy.
const duplicateHint = "stop the node that runs from the copied folder, get a token from a member (meshnode invite), and join in a new folder (meshnode --dir NEW start --join TOKEN)"

// identities reports duplicates of this node's identity and of other members' identities.
func identities(h mesh.Health) (out []Finding) {
	if h.Twin != nil {
		out = append(out, problem("identity", Bad, "another node runs with this node's identity, "+describeTwin(*h.Twin)+", or did until a few seconds ago: members cannot tell them apart, so each receives tasks and data meant for the other", duplicateHint))
	}
	for _, p := range slices.SortedFunc(maps.Keys(h.Twins), func(a, b peer.ID) int { return slices.Compare([]byte(a), []byte(b)) }) {
		twins := h.Twins[p]
		out = append(out, problem("identity", Warn, fmt.Sprintf("two nodes run with the identity of one member, %s: %s and %s", memberLabel("", p), describeTwin(twins[0]), describeTwin(twins[1])), duplicateHint))
	}
	return out
}

// describeTwin returns the name and address of a node with a duplicate identity.
func describeTwin(t api.Twin) string {
	if len(t.Addrs) == 0 {
		return fmt.Sprintf("%q", t.Name)
	}
	return fmt.Sprintf("%q at %s", t.Name, t.Addrs[0])
}
