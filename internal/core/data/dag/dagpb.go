package dag

import (
	"errors"
	"fmt"

	"github.com/ipfs/go-cid"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/meshnode/meshnode/protocol"
)

// This file implements the dag-pb codec (https://ipld.io/specs/codecs/dag-pb/spec/). Untrusted
// peers send nodes by the hundred thousand, so the decoder allocates only in proportion to its
// input and accepts only the CIDs that the mesh stores. A test compares it with boxo.

// ErrMalformed is wrapped by every error about the content of a block.
var ErrMalformed = errors.New("malformed block")

// Malformed returns an error that wraps ErrMalformed.
func Malformed(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrMalformed, fmt.Sprintf(format, args...))
}

// Link is a named dag-pb link. Total is the cumulative size of its target, as claimed by the
// writer.
type Link struct {
	CID   protocol.CID
	Name  string
	Total uint64
}

// contentSize returns the size of the link's encoded fields.
func (l Link) contentSize() int {
	return protowire.SizeTag(1) + protowire.SizeBytes(len(l.CID)) +
		protowire.SizeTag(2) + protowire.SizeBytes(len(l.Name)) +
		protowire.SizeTag(3) + protowire.SizeVarint(l.Total)
}

// EncodedSize returns the bytes that the link adds to a node.
func (l Link) EncodedSize() int { return protowire.SizeTag(2) + protowire.SizeBytes(l.contentSize()) }

// PBNode is a decoded dag-pb block.
type PBNode struct {
	Links []Link
	Data  []byte // aliases the block's bytes
}

// Encode returns the node's block. The links must be sorted by name.
func (n *PBNode) Encode() []byte {
	var b []byte
	for _, l := range n.Links {
		b = protowire.AppendTag(b, 2, protowire.BytesType)
		b = protowire.AppendVarint(b, uint64(l.contentSize()))
		b = AppendBytesField(b, 1, []byte(l.CID))
		b = AppendBytesField(b, 2, []byte(l.Name))
		b = AppendVarintField(b, 3, l.Total)
	}
	return AppendBytesField(b, 1, n.Data)
}

// TotalSize returns the size of the node's encoding b plus that of all its descendants.
func (n *PBNode) TotalSize(b []byte) uint64 {
	sum := uint64(len(b))
	for _, l := range n.Links {
		sum += l.Total
	}
	return sum
}

// DecodePB decodes a dag-pb block.
func DecodePB(b []byte) (*PBNode, error) {
	n := &PBNode{}
	hasData, linksEnded := false, false
	for len(b) > 0 {
		num, typ, value, rest, err := PBField(b)
		if err != nil {
			return nil, err
		}
		b = rest
		switch {
		case num == 1 && typ == protowire.BytesType && !hasData:
			hasData, linksEnded = true, len(n.Links) > 0
			n.Data = value
		case num == 2 && typ == protowire.BytesType && !linksEnded:
			l, err := decodePBLink(value)
			if err != nil {
				return nil, err
			}
			n.Links = append(n.Links, l)
		default:
			return nil, Malformed("unexpected field %d in a dag-pb node", num)
		}
	}
	return n, nil
}

func decodePBLink(b []byte) (Link, error) {
	var l Link
	last := protowire.Number(0)
	for len(b) > 0 {
		num, typ, value, rest, err := PBField(b)
		if err != nil {
			return l, err
		}
		if num <= last {
			return l, Malformed("field %d of a link out of order", num)
		}
		last = num
		switch {
		case num == 1 && typ == protowire.BytesType:
			if l.CID, err = CastCID(value); err != nil {
				return l, err
			}
		case num == 2 && typ == protowire.BytesType:
			l.Name = string(value)
		case num == 3 && typ == protowire.VarintType:
			l.Total = PBVarint(value)
		default:
			return l, Malformed("unexpected field %d in a link", num)
		}
		b = rest
	}
	if !l.CID.Defined() {
		return l, Malformed("a link without a CID")
	}
	return l, nil
}

// PBField consumes one protobuf field from b. The value of a varint is returned still encoded.
func PBField(b []byte) (num protowire.Number, typ protowire.Type, value, rest []byte, err error) {
	num, typ, n := protowire.ConsumeTag(b)
	if n < 0 {
		return 0, 0, nil, nil, Malformed("%v", protowire.ParseError(n))
	}
	b = b[n:]
	switch typ {
	case protowire.BytesType:
		value, n = protowire.ConsumeBytes(b)
	default:
		if n = protowire.ConsumeFieldValue(num, typ, b); n >= 0 {
			value = b[:n]
		}
	}
	if n < 0 {
		return 0, 0, nil, nil, Malformed("%v", protowire.ParseError(n))
	}
	return num, typ, value, b[n:], nil
}

// PBVarint decodes a varint value that PBField returned.
func PBVarint(value []byte) uint64 {
	v, _ := protowire.ConsumeVarint(value)
	return v
}

// AppendBytesField appends a byte string to a protobuf message.
func AppendBytesField(b []byte, num protowire.Number, v []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(b, num, protowire.BytesType), v)
}

// AppendVarintField appends a number to a protobuf message.
func AppendVarintField(b []byte, num protowire.Number, v uint64) []byte {
	return protowire.AppendVarint(protowire.AppendTag(b, num, protowire.VarintType), v)
}

// CastCID parses a binary CID of a type that the mesh can store.
func CastCID(b []byte) (protocol.CID, error) {
	if c := protocol.CID(b); c.Check() == nil {
		return c, nil
	}
	c, err := cid.Cast(b)
	if err != nil {
		return "", Malformed("a link: %v", err)
	}
	out, err := protocol.FromCid(c)
	if err != nil {
		return "", Malformed("a link: %v", err)
	}
	return out, nil
}
