package lite

import (
	"context"
	"io"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/data/kv"
	"github.com/meshnode/meshnode/protocol"
)

// Add imports a local file or directory and pins it. It returns when three nodes, or all live storing nodes if there
// are fewer, hold every block. It fails with storage.ErrFull if the mesh has no room.
func (n *Node) Add(ctx context.Context, path string) (api.Added, error) {
	return n.core.Content.Add(ctx, path, api.PinOptions{}, nil)
}

// Cat writes a file to w, from whichever nodes have it. It fails with api.ErrNotFound, and with api.ErrInput for a
// directory.
func (n *Node) Cat(ctx context.Context, c protocol.CID, w io.Writer) error {
	return n.core.Content.Cat(ctx, c, w)
}

// Get writes a file or directory to a local path that must not exist. It fails with api.ErrNotFound.
func (n *Node) Get(ctx context.Context, c protocol.CID, path string) error {
	return n.core.Content.Get(ctx, c, path, nil)
}

// Unpin undoes Add. Content that nothing else keeps is deleted some time later. Unpin fails with api.ErrNotPinned.
func (n *Node) Unpin(ctx context.Context, root protocol.CID) error {
	return n.core.Content.Unpin(ctx, root)
}

// KV is the key-value store of a node's region, with the methods Get, Put, Delete, CompareAndSwap, List and Watch.
// The type KV of package node documents them, and when they are available.
type KV = kv.Store

// KV returns the key-value store.
func (n *Node) KV() *KV { return n.core.KV }
