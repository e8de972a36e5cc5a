package localtest

import (
	"context"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

// Activity reports no pools and no load, because the fake node has no members to ask.
func (n *Node) Activity(context.Context) node.Activity {
	return node.Activity{Pools: []node.Pool{}, Usage: []node.Usage{}}
}

// Failures describes no commands.
func (n *Node) Failures(ctx context.Context, _ protocol.CID) ([]node.CommandFailure, error) {
	return []node.CommandFailure{}, n.enter(ctx, "Failures")
}
