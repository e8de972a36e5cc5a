package node

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/internal/core/net/mesh"
	"github.com/meshnode/meshnode/internal/core/net/mesh/auth"
	"github.com/meshnode/meshnode/internal/core/net/mesh/dial"
	"github.com/meshnode/meshnode/internal/feature/doctor/checkup"
)

// Types of the mesh's members.
type (
	// Peer is a member of the mesh as this node sees it. See [api.Peer].
	Peer = api.Peer
	// PeerState is the state of a member as one node sees it. See [api.PeerState].
	PeerState = api.PeerState
)

// The states of a member.
const (
	Alive   = api.Alive
	Suspect = api.Suspect // see Peer.Doubt
	Dead    = api.Dead
	Left    = api.Left  // announced its departure
	Away    = api.Away  // offline since before this node started, or for some time
	Older   = api.Older // runs an earlier release that cannot work with this one
)

// Peers returns the members of this node's region: this node first, then the others by name and ID,
// then those that are Away, most recently seen first.
func (n *Node) Peers() []Peer { return n.core.Cluster.Peers() }

// AllPeers returns Peers followed by the members of other regions. Silent lists the regions in which
// no member responded.
func (n *Node) AllPeers(ctx context.Context) (peers []Peer, silent []string) {
	return n.core.Cluster.AllPeers(ctx)
}

// Slots returns the total slots of the peers that are alive and accept work.
func Slots(peers []Peer) int { return cluster.Slots(peers) }

// Region is a part of the mesh, as one node sees it. See [api.Region].
type Region = api.Region

// Regions returns the known regions of the mesh: this node's first, then the others by name.
func (n *Node) Regions() []Region { return n.core.Regions() }

// Meet dials a node at an address that ends in /p2p/ID, and remembers the address. It is needed when
// all members have moved, and when a node that joins with a token cannot dial any member. It fails with
// ErrInput for a malformed address.
func (n *Node) Meet(ctx context.Context, addr string) error {
	if _, err := mesh.ParseBootstrap(addr); err != nil {
		return fmt.Errorf("%w: %w", ErrInput, err)
	}
	err := n.core.Mesh.Connect(ctx, addr)
	if errors.Is(err, auth.ErrSpent) { // either side may have noticed
		return errors.New("that node's token was already used by another node; create a new token (meshnode invite), and start that node with it")
	}
	if unreached := (*dial.UnreachedError)(nil); errors.As(err, &unreached) {
		text, hint := checkup.Why(unreached.Failure)
		return fmt.Errorf("that member cannot be reached: %s; %s", text, hint)
	}
	return err
}

// Seeking returns the addresses, as HOST:PORT, at which a node that has not joined yet is looking for
// a member. It is empty for any other node.
func (n *Node) Seeking() []string { return n.core.Mesh.JoinAddrs() }

// SeekingProblem says why the last dial to one of those addresses failed, or returns "".
func (n *Node) SeekingProblem() string {
	var texts []string
	for _, c := range n.core.Mesh.Health().Contacts {
		if c.Failure != nil {
			text, _ := checkup.Why(c.Failure)
			texts = append(texts, text)
		}
	}
	return strings.Join(texts, "; ")
}

// Addrs returns the addresses at which others may be able to dial this node, best first, for their
// [Node.Meet]. It is empty until the node listens, which it does while it waits to be admitted.
func (n *Node) Addrs() []string { return n.core.Mesh.OfferedAddrs() }

// ForsookMesh reports whether this start abandoned an empty mesh that the node had founded, in order
// to join another.
func (n *Node) ForsookMesh() bool { return n.core.Mesh.AbandonedMesh() }
