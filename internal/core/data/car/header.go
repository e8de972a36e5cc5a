package car

import (
	"bytes"

	"github.com/fxamacker/cbor/v2"
	"github.com/ipfs/go-cid"

	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/protocol"
)

// Limits on the header of a file being read.
const (
	// maxRoots limits the number of roots. Nearly all files have one.
	maxRoots = 1024
	// maxHeader limits the size of the header. Each root takes 41 bytes.
	maxHeader = 64 << 10
)

// encodeHeader returns the header of a file with one root.
func encodeHeader(root protocol.CID) ([]byte, error) {
	if !root.Defined() {
		return nil, protocol.ErrCID
	}
	link, err := root.MarshalCBOR()
	return []byte("\xa2\x65roots\x81" + string(link) + "\x67version\x01"), err
}

// fileHeader is a CARv1 header or a CARv2 pragma.
type fileHeader struct {
	Version uint64     `cbor:"version"`
	Roots   []cbor.Tag `cbor:"roots"`
}

// headerMode refuses what dag-cbor forbids, and fields that no version of the format has.
var headerMode, _ = cbor.DecOptions{ // fails only for invalid options
	DupMapKey:         cbor.DupMapKeyEnforcedAPF,
	IndefLength:       cbor.IndefLengthForbidden,
	MaxArrayElements:  maxRoots,
	ExtraReturnErrors: cbor.ExtraDecErrorUnknownField,
	FieldNameMatching: cbor.FieldNameMatchingCaseSensitive,
}.DecMode()

// decodeHeader returns the version in a header, and its roots if it has any.
func decodeHeader(b []byte) (version uint64, roots []protocol.CID, err error) {
	var header fileHeader
	if err := headerMode.Unmarshal(b, &header); err != nil {
		return 0, nil, dag.Malformed("%.200v", err)
	}
	for _, link := range header.Roots {
		content, _ := link.Content.([]byte)
		binary, ok := bytes.CutPrefix(content, []byte{0})
		if link.Number != dag.CBORLink || !ok {
			return 0, nil, dag.Malformed("a root that is not a link")
		}
		if c, err := cid.Cast(binary); err == nil && c.Version() == 0 {
			return 0, nil, &cidV0Error{c}
		}
		root, err := dag.CastCID(binary)
		if err != nil {
			return 0, nil, err
		}
		roots = append(roots, root)
	}
	return header.Version, roots, nil
}
