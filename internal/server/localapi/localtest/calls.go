package localtest

import (
	"context"
	"fmt"
	"io"

	"github.com/meshnode/meshnode/node"
)

// Calls always fails, because the fake node has no workers.
func (n *Node) Calls(ctx context.Context, _ node.CallSpec, _ node.CallListener) (*node.CallSession, error) {
	if err := n.enter(ctx, "Calls"); err != nil {
		return nil, err
	}
	return nil, fmt.Errorf("%w: a scripted node answers no calls", node.ErrNoCapableNode)
}

// OfferPipe always fails, because the fake node has no peers.
func (n *Node) OfferPipe() (string, <-chan io.ReadWriteCloser, func(), error) {
	return "", nil, nil, fmt.Errorf("%w: a scripted node has no pipes", node.ErrNotFound)
}

// JoinPipe always fails, as OfferPipe does.
func (n *Node) JoinPipe(context.Context, string) (io.ReadWriteCloser, error) {
	_, _, _, err := n.OfferPipe()
	return nil, err
}
