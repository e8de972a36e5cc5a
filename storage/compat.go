package storage

import (
	"context"
	"fmt"
	"io"
	"os"

	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/internal/core/data/split"
	"github.com/meshnode/meshnode/protocol"
)

// This file holds functions that remain for compatibility with the first release.

// PlanSplits is like CutInputs for unnamed line-oriented inputs. It does not decompress files, and
// cuts them at every multiple of size.
func PlanSplits(ctx context.Context, g Getter, p Putter, inputs []protocol.CID, size int64) (table protocol.CID, t protocol.SplitTable, err error) {
	if size < 1 { // CutInputs would choose one
		return "", t, fmt.Errorf("splits of %d bytes: the size must be at least 1", size)
	}
	sources := make([]split.Source, len(inputs))
	for i, root := range inputs {
		sources[i].Root = root
	}
	return split.CutEvenly(ctx, g, dag.AdderFor(p), sources, size)
}

// ReadSplit returns the ranges of one split of a table. See FindSplit.
func ReadSplit(ctx context.Context, g Getter, table protocol.CID, index int) ([]protocol.Range, error) {
	s, err := FindSplit(ctx, g, table, index)
	return s.Ranges, err
}

// NewSplitReader returns a reader of the lines in ranges. See Split.Open. A compressed range holds
// memory until it has been read to its end.
func NewSplitReader(ctx context.Context, g Getter, ranges []protocol.Range) io.Reader {
	return Split{Ranges: ranges}.Open(ctx, g)
}

// MarkComplete checks whether the whole DAG under root is stored, and records it if so. See
// Store.Complete.
func (s *Store) MarkComplete(root protocol.CID) error {
	_, err := s.Complete(context.Background(), root)
	return err
}

// Spool returns an empty temporary file for data that does not fit in memory. The file is already
// unlinked, so its space is freed when it is closed or the process exits.
func (s *Store) Spool() (*os.File, error) {
	f, err := os.CreateTemp(s.dir, "spool-")
	if err != nil {
		return nil, fmt.Errorf("creating a temporary file: %w", wrapFull(err))
	}
	if err := os.Remove(f.Name()); err != nil {
		_ = f.Close()
		return nil, fmt.Errorf("creating a temporary file: %w", err)
	}
	return f, nil
}
