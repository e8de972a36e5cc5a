package localapi

import (
	"bytes"
	"context"
	"io"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/protocol"
)

// Status returns the node's status.
func (c *Client) Status(ctx context.Context) (api.Status, error) {
	return route.Status.Call(ctx, c, route.None{})
}

// Peers returns the known members of the node's region.
func (c *Client) Peers(ctx context.Context) ([]api.Peer, error) {
	return route.Peers.Call(ctx, c, route.None{})
}

// AllPeers returns the members of all regions, and the names of the regions that did not respond.
func (c *Client) AllPeers(ctx context.Context) (peers []api.Peer, silent []string, err error) {
	all, err := route.AllPeers.Call(ctx, c, route.None{})
	return all.Peers, all.Silent, err
}

// Activity returns the pools of the node's region and the load of its machines.
func (c *Client) Activity(ctx context.Context) (api.Activity, error) {
	return route.Activity.Call(ctx, c, route.None{})
}

// Checkup runs the node's health checks.
func (c *Client) Checkup(ctx context.Context) ([]api.Finding, error) {
	return route.Checkup.Call(ctx, c, route.None{})
}

// Invite creates a join token.
func (c *Client) Invite(ctx context.Context, o api.InviteOptions) (string, error) {
	reply, err := route.Invite.Call(ctx, c, o)
	return reply.Token, err
}

// Add imports the file or directory at path, which the node reads.
func (c *Client) Add(ctx context.Context, path string, report api.Progress) (api.Added, error) {
	return c.AddWith(ctx, route.Import{Path: path}, report)
}

// AddWith is like Add, with options.
func (c *Client) AddWith(ctx context.Context, q route.Import, report api.Progress) (added api.Added, err error) {
	err = c.withFiles(ctx, []*string{&q.Path}, func() error {
		added, err = route.Add.Call(ctx, c, q, report)
		return err
	})
	return added, err
}

// Get makes the node write the file or directory that id names to path.
func (c *Client) Get(ctx context.Context, id protocol.CID, path string, report api.Progress) error {
	path, err := c.destination(ctx, path)
	if err != nil {
		return err
	}
	_, err = route.Get.Call(ctx, c, route.Export{CID: id, Path: path}, report)
	return err
}

// Cat writes the file that id names to w.
func (c *Client) Cat(ctx context.Context, id protocol.CID, w io.Writer) error {
	return route.Cat.Call(ctx, c, id, w)
}

// Size returns the size of the file, or the total size of the directory, that id names.
func (c *Client) Size(ctx context.Context, id protocol.CID) (int64, error) {
	reply, err := route.Size.Call(ctx, c, id)
	return reply.Bytes, err
}

// Find returns the live nodes that hold root. It returns api.ErrNotFound if no node does.
func (c *Client) Find(ctx context.Context, root protocol.CID) ([]api.Holder, error) {
	return route.Find.Call(ctx, c, route.Pinning{CID: root})
}

// BlockClient reads single blocks through a node. It implements storage.Getter.
type BlockClient struct{ c *Client }

// Blocks returns the reader of single blocks.
func (c *Client) Blocks() BlockClient { return BlockClient{c} }

// Get returns a block, which the node fetches from the mesh if necessary.
func (b BlockClient) Get(ctx context.Context, id protocol.CID) ([]byte, error) {
	var data bytes.Buffer
	err := route.Block.Call(ctx, b.c, route.BlockRequest{CID: id, Format: "raw"}, &data)
	return data.Bytes(), err
}
