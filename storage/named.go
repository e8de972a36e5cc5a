package storage

import (
	"context"

	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/internal/core/data/split"
	"github.com/meshnode/meshnode/protocol"
)

// NamedRange is a range of a file that must be read whole, such as a row group of a Parquet file.
type NamedRange struct {
	protocol.Range
	Name   string // the file's path, which Split.FileName returns unshortened
	Weight int64  // the work of reading the range, in bytes
}

// PlanRanges packs ranges, in order, into splits whose weight is at most size, and stores the split
// table. A heavier range becomes a split of its own. Adjacent ranges within a split are joined.
func PlanRanges(ctx context.Context, p Putter, ranges []NamedRange, size int64) (table protocol.CID, t protocol.SplitTable, err error) {
	return split.PlanRanges(ctx, dag.AdderFor(p), convert(ranges, func(r NamedRange) split.NamedRange { return split.NamedRange(r) }), size)
}

// DefaultSplitSize returns the size that CutInputs chooses for an input size and a number of slots.
func DefaultSplitSize(bytes int64, slots int) int64 { return split.DefaultSize(bytes, slots) }
