package core

import (
	"context"
	"io"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
)

// Host is a public node: a *node.Node or a *lite.Node. Each embeds a Handle.
type Host interface {
	ID() peer.ID
	wrapper
}

type wrapper interface{ coreNode() *Node }

var _ wrapper = Handle{}

// Handle gives a Host its unexported method, so that other public packages reach the core without an exported one.
type Handle struct{ node *Node }

func (h Handle) coreNode() *Node { return h.node }

// Attach names the public node that wraps n, and returns its Handle. It must precede Run and Start.
func (n *Node) Attach(h Host) Handle {
	n.host = h
	return Handle{n}
}

// Of returns the core of a public node.
func Of(h Host) *Node { return h.coreNode() }

type hostKey struct{}

// HostOf returns the node that runs the function which received ctx, or nil.
func HostOf(ctx context.Context) Host {
	h, _ := ctx.Value(hostKey{}).(Host)
	return h
}

// withHost returns a function that finds this node in its context.
func (n *Node) withHost(f api.Func) api.Func {
	return func(ctx context.Context, in io.Reader, out, log io.Writer) error {
		return f(context.WithValue(ctx, hostKey{}, n.host), in, out, log)
	}
}
