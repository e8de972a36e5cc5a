package node

import (
	"context"
	"io"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/pool/calls"
)

// Types of call sessions, on which pools are built.
type (
	// CallSpec describes the workers of a CallSession. See [api.CallSpec].
	CallSpec = api.CallSpec
	// CallSession distributes calls to workers on many nodes. See [calls.Session].
	CallSession = calls.Session
	// CallListener receives the replies and events of a CallSession. See [calls.Listener].
	CallListener = calls.Listener
)

// Calls opens a session, which lasts until ctx is canceled or the session is closed. It fails with
// ErrInput, and with ErrNoCapableNode if no live node can run its workers.
func (n *Node) Calls(ctx context.Context, spec CallSpec, to CallListener) (*CallSession, error) {
	return n.core.Calls.Open(ctx, spec, to)
}

// OfferPipe offers one end of a byte stream. Any member can open the other end once, by passing the
// name to JoinPipe; came then receives this end. Withdraw cancels the offer.
func (n *Node) OfferPipe() (name string, came <-chan io.ReadWriteCloser, withdraw func(), err error) {
	return n.core.Pipes.Offer()
}

// RenewPipe is like OfferPipe, with the name of an earlier pipe of this node. It fails with ErrInput
// for another name, or if that pipe is still offered.
func (n *Node) RenewPipe(earlier string) (name string, came <-chan io.ReadWriteCloser, withdraw func(), err error) {
	return n.core.Pipes.Renew(earlier)
}

// JoinPipe opens the other end of an offered pipe. It fails with ErrInput for a malformed name, and
// with ErrNotFound if the node is unreachable or no longer offers the pipe.
func (n *Node) JoinPipe(ctx context.Context, name string) (io.ReadWriteCloser, error) {
	return n.core.Pipes.Join(ctx, name)
}
