package split

import (
	"bufio"
	"context"
	"fmt"
	"io"

	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/protocol"
)

// NamedRange is a range of a file, and that file's path.
type NamedRange struct {
	protocol.Range
	Name   string
	Weight int64
}

// PlanRanges packs ranges into splits and stores the split table. See storage.PlanRanges for
// details.
func PlanRanges(ctx context.Context, p dag.Adder, ranges []NamedRange, size int64) (table protocol.CID, t protocol.SplitTable, err error) {
	pl := planner{put: p, size: size, table: protocol.SplitTable{Record: protocol.WholeFiles}, keepNames: true}
	weight, nameBytes := int64(0), 0
	for _, r := range ranges {
		if storedName(r.Name) != r.Name {
			return "", t, fmt.Errorf("the path %.200q must be UTF-8 of at most %d bytes", r.Name, protocol.MaxFileName)
		}
		n := len(pl.split)
		full := weight+r.Weight > size || n == rangesPerSplit || nameBytes+len(r.Name) > nameBudget
		if n > 0 && full {
			if err := pl.closeSplit(ctx); err != nil {
				return "", t, err
			}
			n, weight, nameBytes = 0, 0, 0
		}
		weight += r.Weight
		pl.table.Bytes += r.Length
		if n > 0 && pl.names[n-1] == r.Name && adjoins(pl.split[n-1], r.Range) {
			pl.split[n-1].Length += r.Length
			continue
		}
		pl.split = append(pl.split, r.Range)
		pl.names = append(pl.names, r.Name)
		nameBytes += len(r.Name)
	}
	return pl.store(ctx)
}

// adjoins reports whether b begins where a ends, in the same file.
func adjoins(a, b protocol.Range) bool { return a.File == b.File && a.Offset+a.Length == b.Offset }

// OpenText returns the content of a file as a task reads it with Cut.Text and Cut.TextOnly. The
// extension of name selects the decompression. The caller must close the result.
func OpenText(name string, r io.Reader) (io.ReadCloser, error) {
	packed := bufio.NewReader(r)
	plain := io.NopCloser(packed)
	if how := packOf(name); how != protocol.Plain && isCompressed(packed, how) {
		var err error
		if plain, err = decompress(packed, how); err != nil {
			return nil, fmt.Errorf("%w: %w", ErrPacked, err)
		}
	}
	text, err := newTextReader(plain, true)
	if err != nil {
		_ = plain.Close() // the read has already failed
		return nil, err
	}
	return struct {
		io.Reader
		io.Closer
	}{text, plain}, nil
}
