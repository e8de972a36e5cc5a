package exchange

import (
	"context"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// maxOutlineRounds bounds the round trips of fetchOutline.
const maxOutlineRounds = 16

// fetchOutline fetches the inner nodes below a stored directory, one level at a time. A source sends all
// descendants of a missing node, so one edited file would otherwise bring along every directory above it.
func (x *Exchange) fetchOutline(ctx context.Context, root protocol.CID, sources []peer.ID, why purpose) error {
	if root.Codec() != protocol.CodecDagPB {
		return nil
	}
	if _, notFile := storage.NewFile(ctx, x.store, root); notFile == nil {
		return nil
	}
	for range maxOutlineRounds {
		missing, err := x.store.Missing(ctx, root, maxWanted)
		inner := slices.DeleteFunc(missing, func(c protocol.CID) bool { return c.Codec() == protocol.CodecRaw })
		if err != nil || len(inner) == 0 {
			return err
		}
		if err := x.fetchBlocks(ctx, inner, sources, why); err != nil {
			return err
		}
	}
	return nil
}
