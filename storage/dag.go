package storage

import (
	"context"

	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/protocol"
)

// Getter returns blocks by CID. The result has been verified against the CID and must not be
// modified. Its only method is
//
//	Get(ctx context.Context, c protocol.CID) ([]byte, error)
type Getter = dag.Getter

// Putter stores a block if data matches its CID. Put must not retain data after it returns. Its only
// method is
//
//	Put(ctx context.Context, c protocol.CID, data []byte) error
type Putter = dag.Putter

// Adder is a Putter that can compute CIDs itself. Writing to an Adder is faster, because Put has to
// hash each block a second time to verify it.
type Adder interface {
	Putter
	Add(ctx context.Context, codec uint64, data []byte) (protocol.CID, error)
	// Adder returns its receiver. This lets AddBlock detect a type that embeds an Adder and
	// overrides Put, so that all blocks go through that Put.
	Adder() Putter
}

// AddBlock stores a block in p and returns its CID.
func AddBlock(ctx context.Context, p Putter, codec uint64, data []byte) (protocol.CID, error) {
	return dag.AdderFor(p).Add(ctx, codec, data)
}

// Adder implements the Adder interface.
func (s *Store) Adder() Putter { return s }

// Adder implements the Adder interface.
func (h *Hold) Adder() Putter { return h }

var (
	_ Adder = (*Store)(nil)
	_ Adder = (*Hold)(nil)
)

// Links returns the CIDs that block c links to, in order. It returns an error if the block is
// malformed or links to a type of CID that the mesh does not store.
func Links(c protocol.CID, data []byte) ([]protocol.CID, error) { return dag.Links(c, data) }

// Sizes returns the cumulative size that a block claims for each of its links. The sizes are not
// verified. It returns nil if the block does not record sizes.
func Sizes(c protocol.CID, data []byte) []int64 { return dag.Sizes(c, data) }

// Walk calls visit once for every block of the DAG under root. The order is depth-first, with
// parents before children and children in link order. An error from visit stops the walk and is
// returned. Memory use is bounded by the number of blocks, not the number of links.
func Walk(ctx context.Context, g Getter, root protocol.CID, visit func(c protocol.CID, data []byte) error) error {
	return dag.Walk(ctx, g, root, visit)
}

// PutDoc stores v as a dag-cbor block and returns its CID and encoding.
func PutDoc(ctx context.Context, p Putter, v any) (protocol.CID, []byte, error) {
	return dag.PutDoc(ctx, dag.AdderFor(p), v)
}

// GetDoc decodes a block that PutDoc stored into v.
func GetDoc(ctx context.Context, g Getter, c protocol.CID, v any) error {
	return dag.GetDoc(ctx, g, c, v)
}
