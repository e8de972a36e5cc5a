package ipfs

import (
	"context"
	"errors"
	"time"

	blocks "github.com/ipfs/go-block-format"
	"github.com/ipfs/go-cid"
	format "github.com/ipfs/go-ipld-format"

	"github.com/meshnode/meshnode/protocol"
)

// readTimeout limits the read of one block for a peer, since its holder may have just died.
const readTimeout = 30 * time.Second

// errReadOnly prevents bitswap from changing the mesh's content.
var errReadOnly = errors.New("the bitswap blockstore is read-only")

// blockstore exposes only the published blocks to bitswap's server.
type blockstore struct{ h *Host }

// meshCID converts c to the mesh's form. A CIDv0 is an alias of the dag-pb CIDv1 with the same
// hash.
func meshCID(c cid.Cid) (protocol.CID, bool) {
	if c.Version() == 0 {
		c = cid.NewCidV1(cid.DagProtobuf, c.Hash())
	}
	key, err := protocol.FromCid(c)
	return key, err == nil
}

func (s blockstore) find(c cid.Cid) (*dag, protocol.CID, int, error) {
	if key, ok := meshCID(c); ok {
		if d, size, ok := s.h.published.find(key); ok {
			return d, key, size, nil
		}
	}
	return nil, "", 0, format.ErrNotFound{Cid: c}
}

// Has reports whether a block is published.
func (s blockstore) Has(_ context.Context, c cid.Cid) (bool, error) {
	_, _, _, err := s.find(c)
	return err == nil, nil
}

// GetSize returns the size of a published block without reading it. It reports an empty block as
// one byte, because bitswap's server never sends a block of size zero.
func (s blockstore) GetSize(_ context.Context, c cid.Cid) (int, error) {
	_, _, size, err := s.find(c)
	if err != nil {
		return 0, err
	}
	return max(1, size), nil
}

// Get reads a published block. A block that no live node can supply is reported as not found.
func (s blockstore) Get(ctx context.Context, c cid.Cid) (blocks.Block, error) {
	d, key, _, err := s.find(c)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	data, err := d.read(ctx, s.h.cfg.Open, key)
	if err != nil {
		s.h.log.Debug("published block not served", "cid", key, "error", err)
		return nil, format.ErrNotFound{Cid: c}
	}
	return blocks.NewBlockWithCid(data, c)
}

func (blockstore) Put(context.Context, blocks.Block) error       { return errReadOnly }
func (blockstore) PutMany(context.Context, []blocks.Block) error { return errReadOnly }
func (blockstore) DeleteBlock(context.Context, cid.Cid) error    { return errReadOnly }

func (blockstore) AllKeysChan(context.Context) (<-chan cid.Cid, error) { return nil, errReadOnly }
