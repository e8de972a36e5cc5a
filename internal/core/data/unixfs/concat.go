package unixfs

import (
	"context"
	"fmt"

	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/protocol"
)

// Part is one of the files that Concat joins.
type Part struct {
	CID  protocol.CID
	Size int64 // bytes of content
}

// Concat joins at most protocol.ConcatWidth files by linking to them in order, without reading
// their content. See storage.Concat for details.
func Concat(ctx context.Context, p dag.Adder, parts []Part) (protocol.CID, int64, error) {
	if len(parts) > protocol.ConcatWidth {
		return "", 0, fmt.Errorf("joining %d files into one: at most %d at a time", len(parts), protocol.ConcatWidth)
	}
	if len(parts) == 1 {
		return parts[0].CID, parts[0].Size, nil
	}
	pieces := make([]Subtree, len(parts))
	for i, part := range parts {
		if codec := part.CID.Codec(); part.Size < 0 || codec != protocol.CodecRaw && codec != protocol.CodecDagPB {
			return "", 0, fmt.Errorf("joining %s of %d bytes: not a file", dag.Describe(part.CID), part.Size)
		}
		// The cumulative size is unknown without reading the part, and is only informational. The
		// content size is a lower bound that is the same on every node.
		pieces[i] = Subtree{Link: dag.Link{CID: part.CID, Total: uint64(part.Size)}, Size: part.Size}
	}
	if len(pieces) == 0 {
		leaf, err := PutLeaf(ctx, p, nil)
		return leaf.Link.CID, 0, err
	}
	root, err := join(ctx, p, pieces)
	return root.Link.CID, root.Size, err
}

// Parts returns the count files that a tree of Concat calls joined, ConcatWidth per node, level by
// level. See storage.Parts for details.
func Parts(ctx context.Context, g dag.Getter, root protocol.CID, count int) ([]Part, error) {
	if count < 0 || count > protocol.MaxTasks {
		return nil, fmt.Errorf("splitting %s into %d files: at most %d", root, count, protocol.MaxTasks)
	}
	if count == 0 {
		return nil, nil
	}
	span := 1 // parts under a child of the root
	for span*protocol.ConcatWidth < count {
		span *= protocol.ConcatWidth
	}
	size := int64(0)
	if count == 1 {
		n, err := GetNode(ctx, g, root)
		if err != nil {
			return nil, err
		}
		size = n.Size
	}
	parts, err := appendParts(ctx, g, nil, Part{CID: root, Size: size}, count, span)
	if err != nil {
		return nil, fmt.Errorf("splitting %s into %d files: %w", root, count, err)
	}
	return parts, nil
}

// appendParts appends the count parts under node. Each child covers span parts, except that the
// last may cover fewer.
func appendParts(ctx context.Context, g dag.Getter, parts []Part, node Part, count, span int) ([]Part, error) {
	if count == 1 {
		return append(parts, node), nil
	}
	for count <= span { // a single child was not wrapped
		span /= protocol.ConcatWidth
	}
	n, err := GetNode(ctx, g, node.CID)
	if err != nil {
		return nil, err
	}
	want := (count + span - 1) / span
	if !n.isFile() || len(n.Links) != want || len(n.Data) > 0 {
		return nil, dag.Malformed("%s joins %d files, not %d", node.CID, len(n.Links), want)
	}
	for i, l := range n.Links {
		child := Part{CID: l.CID, Size: n.Sizes[i]}
		if parts, err = appendParts(ctx, g, parts, child, min(count, span), span); err != nil {
			return nil, err
		}
		count -= span
	}
	return parts, nil
}
