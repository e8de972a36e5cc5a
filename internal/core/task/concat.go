package task

import (
	"context"
	"fmt"
	"slices"

	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/base/tailproof"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// concat builds one file that links to its inputs. It reads only the first block of each.
func (t *running) concat(ctx context.Context) (Output, error) {
	root, size, err := t.join(ctx, t.inputs.list[0])
	if err != nil {
		return Output{}, err
	}
	if len(t.inputs.list[0]) == 1 && size <= protocol.MaxInline && root.Codec() == protocol.CodecRaw {
		// The result is the input itself, and it is small. The node that reports a result should
		// hold it, so store a copy.
		data, err := t.get.Get(ctx, root)
		if err != nil {
			return Output{}, Lost(root, err)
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
	t.r.cfg.Inputs.Prefetch(ctx, cidsOf(slices.DeleteFunc(slices.Clone(list), isLargeLeaf)), list) // avoids a round trip per input
	parts, err := fanout.Map(ctx, fetchers, list, t.inputs.measure)
	if err != nil {
		return "", 0, err
	}
	if root, size, err = storage.Concat(ctx, t.put, parts); err != nil {
		return "", 0, fmt.Errorf("joining %d files: %w", len(parts), err)
	}
	return root, size, nil
}

// isLargeLeaf reports whether an input is a single block that is too large to be fetched for its size.
func isLargeLeaf(in protocol.Input) bool {
	return in.CID.Codec() == protocol.CodecRaw && in.Size > storage.MaxTail
}

// measure returns an input with its verified size. A large leaf proves that with its last bytes, so that a
// result of many such parts is not gathered on this node.
func (src *inputs) measure(ctx context.Context, in protocol.Input) (storage.Part, error) {
	var get storage.Getter = src.get
	if isLargeLeaf(in) {
		leaves := leafStreamer{src.get, src.r.cfg.Inputs.Streamer([]protocol.Input{in})}
		from := (in.Size - 1) / tailproof.Align * tailproof.Align
		if tail := leaves.GetTail(ctx, in.CID, from); tail != nil {
			return storage.Part{CID: in.CID, Size: from + int64(len(tail))}, nil
		}
		get = leaves
	}
	f, err := storage.NewFile(ctx, get, in.CID)
	if err != nil {
		return storage.Part{}, Lost(in.CID, err)
	}
	return storage.Part{CID: in.CID, Size: f.Size()}, nil
}
