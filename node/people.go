package node

import (
	"context"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
)

// People makes several nodes one member. The nodes of a person share their jobs, the names of those, and one fair
// share. [Node.Admitted] and [Node.Status] say which person owns a node.
type People struct{ n *Node }

// Ownership says to which person a node belongs, or asks to belong. See [api.Ownership].
type Ownership = api.Ownership

// UsageReport says how long the mesh's nodes have worked, and for which owners. See [api.UsageReport].
type UsageReport = api.UsageReport

// People returns the node's view of people.
func (n *Node) People() *People { return &People{n} }

// Join asks that this node belong to a person. Another node must then call Accept, unless this node is an admin
// and the person has no machine. Join fails with ErrInput and ErrUnreachable.
func (p *People) Join(ctx context.Context, person string) (Ownership, error) {
	if err := p.n.core.Group.Err(); err != nil {
		return Ownership{}, err
	}
	return p.n.core.Mesh.AskOwner(ctx, person)
}

// Accept agrees that a node belongs to the person that it has asked for. This node must be one of that person's, or
// an admin if the person has no machine. An offline node gets its owner when it returns. Accept fails with ErrInput
// and ErrNoAccess.
func (p *People) Accept(ctx context.Context, id peer.ID) (Ownership, error) {
	if err := p.n.core.Group.Err(); err != nil {
		return Ownership{}, err
	}
	return p.n.core.Mesh.Accept(ctx, id)
}

// Usage asks all nodes what they have run since the start of the hour of since. It fails with ErrInput.
func (p *People) Usage(ctx context.Context, since time.Time) (UsageReport, error) {
	if err := p.n.core.Group.Err(); err != nil {
		return UsageReport{}, err
	}
	return p.n.core.Meter.Report(ctx, since)
}
