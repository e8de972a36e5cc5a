package localapi

import (
	"bytes"
	"context"

	"github.com/meshnode/meshnode/protocol"
)

// BlockClient reads single blocks through a node. It implements storage.Getter.
type BlockClient struct{ c *Client }

// Blocks returns the reader of single blocks.
func (c *Client) Blocks() BlockClient { return BlockClient{c} }

// Get returns a block, which the node fetches from the mesh if necessary.
func (b BlockClient) Get(ctx context.Context, id protocol.CID) ([]byte, error) {
	var data bytes.Buffer
	_, err := b.c.raw(ctx, "/ipfs/"+id.String()+"?format=raw", &data)
	return data.Bytes(), err
}
