package checkup

import (
	"fmt"
	"maps"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/net/mesh"
)

// moveCopy is what to do about two nodes with one identity: which of them is the copy only
// its owner knows.
const moveCopy = "on the machine to which the folder was copied, end the node, and join as a new one, in a new folder (meshnode --dir NEW start --join TOKEN), with a token made by a member (meshnode invite)"

// identities tells of nodes that run with the identity of another one: of this node's, and
// of other members'.
func identities(h mesh.Health) (out []Finding) {
	if h.Twin != nil {
		out = append(out, trouble("identity", Bad, "another node runs with this node's identity, "+place(*h.Twin)+", or did until a few seconds ago: members take the two for one, and each gets tasks and data that are meant for the other", moveCopy))
	}
	for _, p := range slices.SortedFunc(maps.Keys(h.Twins), func(a, b peer.ID) int { return slices.Compare([]byte(a), []byte(b)) }) {
		twins := h.Twins[p]
		out = append(out, trouble("identity", Warn, fmt.Sprintf("two nodes run with the identity of one member, %s: %s and %s", who("", p), place(twins[0]), place(twins[1])), moveCopy))
	}
	return out
}

// place says which node that is, and where.
func place(t mesh.Twin) string {
	if len(t.Addrs) == 0 {
		return fmt.Sprintf("%q", t.Name)
	}
	return fmt.Sprintf("%q at %s", t.Name, t.Addrs[0])
}
