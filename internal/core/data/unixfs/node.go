package unixfs

import (
	"context"
	"fmt"
	"io/fs"
	"math"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/protocol"
)

// Parameters of Kubo's unixfs-v1-2025 profile.
const (
	// ChunkSize is the size of a file's leaf blocks.
	ChunkSize = 1 << 20
	// nodeWidth is the number of links in an inner node of a file.
	nodeWidth = 1024
	// shardAbove is the encoded size above which a directory becomes a HAMT.
	shardAbove = 256 << 10
	// shardWidth is the number of slots in a HAMT node.
	shardWidth = 256
)

// The kinds of nodes.
const (
	KindRaw       = 0
	KindDirectory = 1
	KindFile      = 2
	KindSymlink   = 4
	KindHAMT      = 5
)

// hashMurmur3 is the only hash that HAMTs in the wild use.
const hashMurmur3 = 0x22

// Node is a dag-pb block decoded as UnixFS.
type Node struct {
	Kind   uint64
	Data   []byte  // a file's own bytes, a HAMT's bit field, or a symbolic link's target
	Size   int64   // of a file
	Sizes  []int64 // of the pieces that a file links to
	ends   []int64 // end offset of each piece within the node; set by decoding
	hash   uint64  // of a HAMT
	fanout uint64  // of a HAMT
	Links  []dag.Link
	attrs  attrs
}

// encode returns the block of n.
func (n *Node) encode() (block []byte, total uint64) {
	b := dag.AppendVarintField(nil, 1, n.Kind)
	switch n.Kind {
	case KindSymlink:
		b = dag.AppendBytesField(b, 2, n.Data)
	case KindHAMT:
		b = dag.AppendBytesField(b, 2, n.Data)
		b = dag.AppendVarintField(b, 5, n.hash)
		b = dag.AppendVarintField(b, 6, n.fanout)
	case KindFile:
		b = dag.AppendVarintField(b, 3, uint64(n.Size))
		for _, s := range n.Sizes {
			b = dag.AppendVarintField(b, 4, uint64(s))
		}
	}
	node := dag.PBNode{Links: n.Links, Data: n.attrs.append(b)}
	block = node.Encode()
	return block, node.TotalSize(block)
}

// decodeNode decodes a dag-pb block as UnixFS.
func decodeNode(block []byte) (*Node, error) {
	pb, err := dag.DecodePB(block)
	if err != nil {
		return nil, err
	}
	n := &Node{Links: pb.Links}
	typed := false
	for b := pb.Data; len(b) > 0; {
		num, typ, value, rest, err := dag.PBField(b)
		if err != nil {
			return nil, err
		}
		b = rest
		switch {
		case num == 1 && typ == protowire.VarintType:
			n.Kind, typed = dag.PBVarint(value), true
		case num == 2 && typ == protowire.BytesType:
			n.Data = value
		case num == 3 && typ == protowire.VarintType:
			n.Size, err = size64(dag.PBVarint(value))
		case num == 4:
			err = n.addSizes(typ, value)
		case num == 5 && typ == protowire.VarintType:
			n.hash = dag.PBVarint(value)
		case num == 6 && typ == protowire.VarintType:
			n.fanout = dag.PBVarint(value)
		case num == fieldMode && typ == protowire.VarintType:
			n.attrs.perm = fs.FileMode(dag.PBVarint(value)).Perm()
		case num == fieldTime && typ == protowire.BytesType:
			n.attrs.modTime, err = decodeTime(value)
		}
		if err != nil {
			return nil, err
		}
	}
	if !typed {
		return nil, dag.Malformed("a dag-pb node that is neither file nor folder")
	}
	return n, n.check()
}

// addSizes decodes one size, or several packed into one field.
func (n *Node) addSizes(typ protowire.Type, value []byte) error {
	if typ != protowire.VarintType && typ != protowire.BytesType {
		return dag.Malformed("sizes of type %d", typ)
	}
	for len(value) > 0 {
		v, used := protowire.ConsumeVarint(value)
		if used < 0 {
			return dag.Malformed("%v", protowire.ParseError(used))
		}
		size, err := size64(v)
		if err != nil {
			return err
		}
		n.Sizes, value = append(n.Sizes, size), value[used:]
	}
	return nil
}

// check verifies that a node's fields are consistent.
func (n *Node) check() error {
	switch n.Kind {
	case KindRaw, KindFile:
		if len(n.Sizes) != len(n.Links) {
			return dag.Malformed("%d links and %d sizes", len(n.Links), len(n.Sizes))
		}
		sum := int64(len(n.Data))
		for _, s := range n.Sizes {
			if sum += s; sum < 0 {
				return dag.Malformed("total size overflows")
			}
			n.ends = append(n.ends, sum)
		}
		if n.Size != sum && (n.Size != 0 || len(n.Links) > 0) {
			return dag.Malformed("a file of %d bytes whose pieces have %d", n.Size, sum)
		}
		n.Size = sum
	case KindHAMT:
		powerOfTwo := n.fanout&(n.fanout-1) == 0
		validWidth := powerOfTwo && 8 <= n.fanout && n.fanout <= nodeWidth
		if n.hash != hashMurmur3 || !validWidth {
			return dag.Malformed("a sharded folder with hash %#x and width %d", n.hash, n.fanout)
		}
	case KindDirectory, KindSymlink:
	default:
		return dag.Malformed("a node of kind %d", n.Kind)
	}
	return nil
}

func (n *Node) isFile() bool { return n.Kind == KindRaw || n.Kind == KindFile }
func (n *Node) isDir() bool  { return n.Kind == KindDirectory || n.Kind == KindHAMT }

// GetNode fetches and decodes the node of a file or directory. A raw block is a file without links.
func GetNode(ctx context.Context, g dag.Getter, c protocol.CID) (*Node, error) {
	if codec := c.Codec(); codec != protocol.CodecRaw && codec != protocol.CodecDagPB {
		return nil, fmt.Errorf("%s is neither a file nor a folder", dag.Describe(c))
	}
	block, err := g.Get(ctx, c)
	if err != nil {
		return nil, err
	}
	if c.Codec() == protocol.CodecRaw {
		return &Node{Kind: KindFile, Data: block, Size: int64(len(block))}, nil
	}
	n, err := decodeNode(block)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", c, err)
	}
	return n, nil
}

// PutNode stores n and returns the link to it.
func PutNode(ctx context.Context, p dag.Adder, n *Node) (dag.Link, error) {
	block, total := n.encode()
	c, err := p.Add(ctx, protocol.CodecDagPB, block)
	return dag.Link{CID: c, Total: total}, err
}

// size64 converts a claimed size to an int64, rejecting overflow.
func size64(v uint64) (int64, error) {
	if v > math.MaxInt64 {
		return 0, dag.Malformed("a size of %d", v)
	}
	return int64(v), nil
}
