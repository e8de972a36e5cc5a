package unixfs

import (
	"bytes"
	"context"
	"io"

	"golang.org/x/sync/errgroup"

	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/protocol"
)

// Subtree is a part of a file: a leaf or an inner node.
type Subtree struct {
	Link dag.Link
	Size int64 // bytes of content
}

// PutLeaf stores data as a raw leaf, whose cumulative size is its length.
func PutLeaf(ctx context.Context, p dag.Adder, data []byte) (Subtree, error) {
	c, err := p.Add(ctx, protocol.CodecRaw, data)
	return leafOf(c, data), err
}

// leafOf returns the leaf c, whose content is data.
func leafOf(c protocol.CID, data []byte) Subtree {
	return Subtree{Link: dag.Link{CID: c, Total: uint64(len(data))}, Size: int64(len(data))}
}

// Balance stores a balanced tree over a file's leaves and returns its root.
func Balance(ctx context.Context, p dag.Adder, pieces []Subtree) (Subtree, error) {
	if len(pieces) == 0 {
		return PutLeaf(ctx, p, nil)
	}
	for len(pieces) > 1 {
		var level []Subtree
		for len(pieces) > 0 {
			n := min(len(pieces), nodeWidth)
			node, err := join(ctx, p, pieces[:n])
			if err != nil {
				return Subtree{}, err
			}
			level, pieces = append(level, node), pieces[n:]
		}
		pieces = level
	}
	return pieces[0], nil
}

// join stores one inner node over pieces.
func join(ctx context.Context, p dag.Adder, pieces []Subtree) (Subtree, error) {
	n := Node{Kind: KindFile}
	for _, part := range pieces {
		n.Links = append(n.Links, part.Link)
		n.Sizes = append(n.Sizes, part.Size)
		n.Size += part.Size
	}
	link, err := PutNode(ctx, p, &n)
	return Subtree{Link: link, Size: n.Size}, err
}

// Write stores the content of r as a file and returns its root and size. It stores one block at a time,
// and reads the next one meanwhile.
func Write(ctx context.Context, p dag.Adder, r io.Reader) (root protocol.CID, size int64, err error) {
	var leaves []Subtree
	store := func(data []byte) error {
		leaf, err := PutLeaf(ctx, p, data)
		leaves = append(leaves, leaf)
		return err
	}
	var storing errgroup.Group
	var buffers [2]bytes.Buffer // they grow on demand, since most results are small
	for i, ended := 0, false; !ended; i++ {
		buf := &buffers[i%2]
		buf.Reset()
		n, readErr := io.CopyN(buf, r, ChunkSize)
		switch err = storing.Wait(); {
		case err != nil:
		case readErr == nil:
			storing.Go(func() error { return store(buf.Bytes()) })
		case readErr != io.EOF:
			err = readErr
		case n > 0:
			err = store(buf.Bytes())
		}
		ended = readErr != nil
		if err != nil {
			return "", 0, err
		}
	}
	file, err := Balance(ctx, p, leaves)
	return file.Link.CID, file.Size, err
}
