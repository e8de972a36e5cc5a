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

// readWithin bounds reading one block for a peer: it may lie on a node that has just
// gone.
const readWithin = 30 * time.Second

// errReadOnly: nothing that bitswap does by itself changes what the mesh holds.
var errReadOnly = errors.New("bitswap only reads here")

// served is what bitswap's server sees: the published blocks, and nothing else.
type served struct{ h *Host }

// name is how the mesh names a block. A CID of version 0 names one of version 1 by
// another word.
func name(c cid.Cid) (protocol.CID, bool) {
	if c.Version() == 0 {
		c = cid.NewCidV1(cid.DagProtobuf, c.Hash())
	}
	key, err := protocol.FromCid(c)
	return key, err == nil
}

func (s served) find(c cid.Cid) (*dag, protocol.CID, int, error) {
	if key, ok := name(c); ok {
		if d, size, ok := s.h.published.find(key); ok {
			return d, key, size, nil
		}
	}
	return nil, "", 0, format.ErrNotFound{Cid: c}
}

// Has reports whether a block is published.
func (s served) Has(_ context.Context, c cid.Cid) (bool, error) {
	_, _, _, err := s.find(c)
	return err == nil, nil
}

// GetSize is how many bytes a published block has. Nothing is read for it. That of an
// empty file counts as one byte: bitswap's server never sends blocks that have none.
func (s served) GetSize(_ context.Context, c cid.Cid) (int, error) {
	_, _, size, err := s.find(c)
	if err != nil {
		return 0, err
	}
	return max(1, size), nil
}

// Get reads a published block. One that no live node gives is absent to its asker.
func (s served) Get(ctx context.Context, c cid.Cid) (blocks.Block, error) {
	d, key, _, err := s.find(c)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, readWithin)
	defer cancel()
	data, err := d.read(ctx, s.h.cfg.Open, key)
	if err != nil {
		s.h.log.Debug("published block not served", "cid", key, "error", err)
		return nil, format.ErrNotFound{Cid: c}
	}
	return blocks.NewBlockWithCid(data, c)
}

func (served) Put(context.Context, blocks.Block) error       { return errReadOnly }
func (served) PutMany(context.Context, []blocks.Block) error { return errReadOnly }
func (served) DeleteBlock(context.Context, cid.Cid) error    { return errReadOnly }

func (served) AllKeysChan(context.Context) (<-chan cid.Cid, error) { return nil, errReadOnly }
