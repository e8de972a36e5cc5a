package storage

import (
	"context"

	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/internal/core/data/unixfs"
	"github.com/meshnode/meshnode/protocol"
)

// Layout lists the pieces by which a file or directory is spread over several nodes. Every node derives
// the same ones from the DAG. Each piece is listed once.
type Layout struct {
	Segments []protocol.CID // documents of the type protocol.Segment, in the order of their content
	Inner    []protocol.CID // the blocks that are not raw leaves
}

// LayOut returns the layout of the DAG under root, and stores the documents of its segments in p. It
// reads no leaves.
func LayOut(ctx context.Context, g Getter, p Putter, root protocol.CID) (Layout, error) {
	l, err := unixfs.LayOut(ctx, g, dag.AdderFor(p), root)
	return Layout{l.Segments, l.Inner}, err
}

// SegmentSize returns the size of the segment that begins at an offset. It is between a thirty-second and
// a sixty-fourth of the offset, and between 1 and 64 MiB.
func SegmentSize(offset int64) int64 { return unixfs.SegmentSize(offset) }

// Segmenter finds the segments of content while Write or ImportInOrder is storing it. The zero value is
// ready to use.
type Segmenter struct{ impl unixfs.Segmenter }

// Add appends a leaf, and reports whether that completes a segment, which Cut must then take.
func (s *Segmenter) Add(leaf protocol.CID, size int64) (complete bool) { return s.impl.Add(leaf, size) }

// Cut stores the document of the open segment and begins the next one. It returns the zero CID if the
// segment has no leaves.
func (s *Segmenter) Cut(ctx context.Context, p Putter) (protocol.CID, error) {
	return s.impl.Cut(ctx, dag.AdderFor(p))
}

// ImportInOrder is like Import, but passes the leaves to p one at a time, in the order of the layout.
func ImportInOrder(ctx context.Context, p Putter, path string, report func(bytes int64)) (Imported, error) {
	imported, err := unixfs.ImportInOrder(ctx, dag.AdderFor(p), path, report)
	return Imported(imported), err
}

// Discard is a Putter that stores nothing, for computing CIDs.
var Discard = dag.Discard

// MaxTail is the length of the longest tail that a File requests from a TailGetter.
const MaxTail = unixfs.MaxTail

// TailGetter is a Getter for which the end of a leaf is cheaper than all of it. A File uses it when it
// starts to read there, as a split that begins just before a segment does.
type TailGetter interface {
	Getter
	// GetTail returns the verified bytes of a raw block from an offset on, which is a multiple of 64.
	// It returns nil if the caller should get the whole block.
	GetTail(ctx context.Context, c protocol.CID, offset int64) []byte
}
