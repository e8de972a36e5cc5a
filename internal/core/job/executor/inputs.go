package executor

import (
	"context"
	"io"
	"log/slog"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// Inputs gives tasks access to their inputs. It reads from this node, then from the holders that
// the award names, then from any node. It implements task.Inputs.
type Inputs struct {
	Replicas *replica.Service
	Logger   *slog.Logger
}

// Getter implements task.Inputs.
func (t Inputs) Getter(in []protocol.Input) storage.Getter {
	return t.Replicas.Getter(namedHolders(in)...)
}

// Streamer implements task.Inputs.
func (t Inputs) Streamer(in []protocol.Input) storage.Getter {
	return t.Replicas.Streamer(namedHolders(in)...)
}

// Prefetch implements task.Inputs.
func (t Inputs) Prefetch(ctx context.Context, blocks []protocol.CID, in []protocol.Input) {
	if err := t.Replicas.FetchBlocks(storage.WithClass(ctx, protocol.SpaceCache), blocks, namedHolders(in)...); err != nil {
		t.Logger.Debug("failed to prefetch blocks", "error", err)
	}
}

// Range implements task.Inputs.
func (t Inputs) Range(ctx context.Context, file protocol.CID, offset, length int64, sum protocol.Sum, in protocol.Input, w io.WriterAt) error {
	return t.Replicas.FetchRange(ctx, file, offset, length, sum, in.Holders, w)
}

func namedHolders(inputs []protocol.Input) []peer.ID {
	var ids []peer.ID
	for _, in := range inputs {
		for _, id := range in.Holders {
			if len(ids) < protocol.MaxCopies && !slices.Contains(ids, id) {
				ids = append(ids, id)
			}
		}
	}
	return ids
}
