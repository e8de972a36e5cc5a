package exchange

import (
	"context"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// maxLevels bounds the round trips that the depth of a directory can cost.
const maxLevels = 16

// fetchDirectory fetches what is below a stored directory: the inner nodes one level at a time, and then the
// leaves. A source sends all descendants of a missing node, so one edited file would otherwise bring along every
// directory above it. It visits each block once, and leaves those beyond maxPending to its caller.
func (x *Exchange) fetchDirectory(ctx context.Context, root protocol.CID, sources []peer.ID, why purpose) error {
	if root.Codec() != protocol.CodecDagPB {
		return nil
	}
	if _, notFile := storage.NewFile(ctx, x.store, root); notFile == nil {
		return nil
	}
	var leaves []protocol.CID
	seen := map[protocol.CID]bool{}
	level := []protocol.CID{root}
	for depth := 0; len(level) > 0 && depth < maxLevels; depth++ {
		if err := x.fetchBlocks(ctx, level, sources, why); err != nil {
			return err
		}
		var next []protocol.CID
		for _, c := range level {
			data, _ := x.store.Get(ctx, c) // the caller's walk finds a block that is gone or malformed
			links, _ := storage.Links(c, data)
			for _, link := range links {
				if seen[link] || len(seen) == maxPending {
					continue
				}
				seen[link] = true
				if link.Codec() == protocol.CodecRaw {
					leaves = append(leaves, link)
				} else {
					next = append(next, link)
				}
			}
		}
		level = next
	}
	return x.fetchBlocks(ctx, leaves, sources, why)
}
