package task

import (
	"context"
	"fmt"

	"github.com/meshnode/meshnode/internal/fanout"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// concat builds one file that links to its inputs. It reads only the first block of each.
func (t *running) concat(ctx context.Context) (Output, error) {
	root, size, err := t.join(ctx, t.list[0])
	if err != nil {
		return Output{}, err
	}
	if len(t.list[0]) == 1 && size <= protocol.MaxInline && root.Codec() == protocol.CodecRaw {
		// The result is the input itself, and it is small. The node that reports a result should
		// hold it, so store a copy.
		data, err := t.get.Get(ctx, root)
		if err != nil {
			return Output{}, lost(root, err)
		}
		if _, err := t.put.Add(ctx, protocol.CodecRaw, data); err != nil {
			return Output{}, fmt.Errorf("storing the output: %w", err)
		}
	}
	return Output{Result: root, Size: size}, nil
}

// join links the inputs into one file, with the sizes recorded in their first blocks. The sizes in the
// award are not trusted: a receipt covers only the CIDs of its inputs, so a wrong size would make this
// node sign a wrong root with no way to tell who caused it.
func (t *running) join(ctx context.Context, list []protocol.Input) (root protocol.CID, size int64, err error) {
	cids := cidsOf(list)
	t.r.cfg.Inputs.Prefetch(ctx, cids, list) // avoids a round trip per input
	parts, err := fanout.Map(ctx, fetchers, cids, func(ctx context.Context, c protocol.CID) (storage.Part, error) {
		f, err := storage.NewFile(ctx, t.get, c)
		if err != nil {
			return storage.Part{}, lost(c, err)
		}
		return storage.Part{CID: c, Size: f.Size()}, nil
	})
	if err != nil {
		return "", 0, err
	}
	if root, size, err = storage.Concat(ctx, t.put, parts); err != nil {
		return "", 0, fmt.Errorf("joining %d files: %w", len(parts), err)
	}
	return root, size, nil
}
