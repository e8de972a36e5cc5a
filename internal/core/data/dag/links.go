package dag

import (
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/meshnode/meshnode/protocol"
)

// MaxNesting limits the depth of a document or a DAG. The largest possible file needs seven levels,
// and no system accepts the paths of directories this deep.
const MaxNesting = 512

// Links returns the CIDs that block c links to, in order. See storage.Links for details.
func Links(c protocol.CID, data []byte) ([]protocol.CID, error) {
	switch c.Codec() {
	case protocol.CodecRaw:
		return nil, nil
	case protocol.CodecDagPB:
		n, err := DecodePB(data)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", c, err)
		}
		out := make([]protocol.CID, len(n.Links))
		for i, l := range n.Links {
			out[i] = l.CID
		}
		return out, nil
	case protocol.CodecDagCBOR:
		s := scanner{rest: data}
		if err := s.document(); err != nil {
			return nil, fmt.Errorf("%s: %w", c, err)
		}
		return s.links, nil
	}
	return nil, fmt.Errorf("%s: %w", Describe(c), protocol.ErrCID)
}

// Sizes returns the cumulative size that a block claims for each of its links. See storage.Sizes
// for details.
func Sizes(c protocol.CID, data []byte) []int64 {
	if c.Codec() != protocol.CodecDagPB {
		return nil
	}
	n, err := DecodePB(data)
	if err != nil {
		return nil
	}
	out := make([]int64, len(n.Links))
	for i, l := range n.Links {
		out[i] = int64(min(l.Total, math.MaxInt64))
	}
	return out
}

// Describe formats a CID, which may be empty, for an error message.
func Describe(c protocol.CID) string {
	if !c.Defined() {
		return "the empty CID"
	}
	return c.String()
}

// Walk calls visit once for every block of the DAG under root. See storage.Walk for details.
func Walk(ctx context.Context, g Getter, root protocol.CID, visit func(c protocol.CID, data []byte) error) error {
	return Traverse(ctx, root, func(c protocol.CID) ([]protocol.CID, error) {
		data, err := g.Get(ctx, c)
		if err != nil {
			return nil, fmt.Errorf("walking %s: %w", Describe(root), err)
		}
		if err := visit(c, data); err != nil {
			return nil, err
		}
		links, err := Links(c, data)
		if err != nil {
			return nil, fmt.Errorf("walking %s: %w", root, err)
		}
		return links, nil
	})
}

// Traverse calls visit once for root and for each link that visit returns, depth-first and in link
// order. It stops at the first error, and returns it.
func Traverse(ctx context.Context, root protocol.CID, visit func(protocol.CID) (links []protocol.CID, err error)) error {
	todo := []protocol.CID{root}
	seen := map[protocol.CID]bool{root: true}
	for len(todo) > 0 {
		if err := ctx.Err(); err != nil {
			return err
		}
		links, err := visit(todo[len(todo)-1])
		if err != nil {
			return err
		}
		todo = todo[:len(todo)-1]
		for _, l := range slices.Backward(links) {
			if !seen[l] {
				seen[l] = true
				todo = append(todo, l)
			}
		}
	}
	return nil
}
