package split

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sort"
	"strings"

	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/internal/core/data/unixfs"
	"github.com/meshnode/meshnode/internal/core/task/csvfile"
	"github.com/meshnode/meshnode/protocol"
)

// rangesPerSplit limits the ranges in a split, so that a page of splits of tiny files fits in a
// block. 64 splits of 256 ranges of at most 69 bytes take 1.1 MiB, and typically 0.8 MiB.
const rangesPerSplit = 256

// A file's tail joins the previous split if it is at most 1/tailShare of a split, because a
// separate task would cost more than those few bytes.
const tailShare = 10

// samplePiece is the number of bytes read at each sample position. It is large enough for many
// records and small enough for many positions.
const samplePiece = 128 << 10

// By default each slot gets several splits, because with one each the slowest would delay the job.
// A split smaller than minSplitSize has too much overhead. One larger than maxSplitSize loses too
// much work when its node dies, and its records may not sort in memory. Inputs up to oneSplit have
// always been a single split, and users take the output of a program such as wc on them for the
// total.
const (
	splitsPerSlot = 2
	minSplitSize  = 8 << 20
	maxSplitSize  = 32 << 20
	oneSplit      = 16 << 20
)

// DefaultSize returns the default split size for an input size and a number of slots.
func DefaultSize(bytes int64, slots int) int64 {
	if bytes <= oneSplit {
		return oneSplit
	}
	all := splitsPerSlot * int64(max(1, slots))
	return min(max((bytes+all-1)/all, minSplitSize), maxSplitSize)
}

// Cut mirrors storage.Cut, which documents the fields.
type Cut struct {
	Size           int64
	Slots          int
	Record         int64
	Sample         int64
	Packed         bool
	Apart          bool
	Text           bool
	TextOnly       bool
	ZeroTerminated bool
	SkipHidden     bool
	Quoted         bool
	Steady         bool
	Gather         Locator
	CSV            *csvfile.Format
}

// followsPlacement reports whether splits may end where the holders change. Without Gather, that would make far
// more splits than a given size asks for.
func (c Cut) followsPlacement() bool {
	if c.Gather == nil {
		return c.Size == 0 && c.Sample == 0
	}
	return c.Size == 0 || c.Sample > 0
}

// Source mirrors storage.Source, which documents the fields.
type Source struct {
	Root              protocol.CID
	Name              string
	Scattered, Spread bool
}

// CutInputs cuts the files of all inputs into splits, in order, and stores the split table. See
// storage.CutInputs for details.
func CutInputs(ctx context.Context, g dag.Getter, p dag.Adder, inputs []Source, cut Cut) (table protocol.CID, t protocol.SplitTable, err error) {
	if cut.Size < 0 || cut.Record < protocol.WholeFiles || cut.Sample < 0 {
		return "", t, fmt.Errorf("splits of %d bytes, of records of %d: the size must be at least 1", cut.Size, cut.Record)
	}
	files, total, err := listFiles(ctx, g, inputs, cut)
	if err != nil {
		return "", t, err
	}
	cut.Text = cut.Text && cut.Record == 0 && !cut.ZeroTerminated
	if cut.Steady && cut.Size == 0 {
		cut.Size = oneSplit
	}
	pl := planner{get: g, put: p, size: cut.Size, record: cut.Record, apart: cut.Apart || cut.Steady, text: cut.Text, csv: cut.CSV}
	pl.table = protocol.SplitTable{Record: cut.Record, Text: cut.Text, TextOnly: cut.Text && cut.TextOnly, ZeroTerminated: cut.ZeroTerminated}
	pl.size = cmp.Or(pl.size, DefaultSize(total, cut.Slots))
	if cut.followsPlacement() && total > oneSplit {
		if err := pl.followPlacement(ctx, files, cut.Gather); err != nil {
			return "", t, err
		}
	}
	if cut.Record > 0 {
		pl.size = max(1, pl.size/cut.Record) * cut.Record
	}
	if cut.Text {
		if err := sniff(ctx, g, files, cut, pl.size); err != nil {
			return "", t, err
		}
	}
	if cut.Sample > 0 && cut.Sample < total {
		err = pl.sample(ctx, files, total, cut.Sample)
	} else {
		err = pl.files(ctx, files)
	}
	if err != nil {
		return "", t, err
	}
	return pl.store(ctx)
}

// inputFile is a file to cut.
type inputFile struct {
	protocol.Range
	path   string
	source Source
	// These are set if its splits follow its placement.
	alone  bool           // it is placed by itself
	starts []unixfs.Start // where its holders change, in order

	format textFormat // text format
	mark   int        // length of the byte-order mark
	quoted bool       // newlines inside quotes do not end a line
}

// compressed reports whether the file is to be decompressed.
func (f *inputFile) compressed() bool { return f.Pack != protocol.Plain }

// listFiles returns the files of all inputs, in order, and their total size.
func listFiles(ctx context.Context, g dag.Getter, inputs []Source, cut Cut) (files []inputFile, total int64, err error) {
	for _, input := range inputs {
		err := unixfs.Files(ctx, g, input.Root, func(path string, file protocol.CID, length int64) error {
			switch {
			case cut.SkipHidden && IsHidden(path):
				return nil
			case path == "" && cut.Steady:
				path = filepath.Base(input.Name)
			case path == "":
				path = input.Name
			case cut.Apart && input.Name != "":
				path = input.Name + "/" + path
			}
			r := protocol.Range{File: file, Length: length, Size: length, Pack: packOf(path)}
			if cut.Packed || cut.Record == protocol.WholeFiles {
				r.Pack = protocol.Plain
			}
			if cut.Record > 0 && r.Pack == protocol.Plain && length%cut.Record != 0 {
				return fmt.Errorf("%s has %d bytes, which is not a multiple of the %d of a record", describePath(path, file), length, cut.Record)
			}
			if total += length; total < 0 {
				return dag.Malformed("the total size of the inputs overflows")
			}
			files = append(files, inputFile{Range: r, path: path, source: input})
			return nil
		})
		if err != nil {
			return nil, 0, err
		}
	}
	return files, total, nil
}

// Piece is a byte range of a file.
type Piece struct{ Offset, Length int64 }

// PlanPieces stores a split table with explicit boundaries. See storage.PlanPiecesOf for details.
func PlanPieces(ctx context.Context, g dag.Getter, p dag.Adder, files []protocol.CID, splits [][]Piece) (table protocol.CID, t protocol.SplitTable, err error) {
	if len(files) == 0 {
		return "", t, errors.New("pieces need an input")
	}
	starts := []int64{0} // of each file, and then the end of the last
	for i, file := range files {
		f, err := unixfs.NewFile(ctx, g, file)
		if err != nil {
			return "", t, err
		}
		starts = append(starts, starts[i]+f.Size())
	}
	pl := planner{put: p, size: 1, table: protocol.SplitTable{Record: protocol.WholeFiles}}
	for i, pieces := range splits {
		if len(pieces) > rangesPerSplit {
			return "", t, fmt.Errorf("split %d has %d pieces, at most %d", i, len(pieces), rangesPerSplit)
		}
		for _, piece := range pieces {
			n := sort.Search(len(files)-1, func(n int) bool { return starts[n+1] > piece.Offset })
			offset, size := piece.Offset-starts[n], starts[n+1]-starts[n]
			if piece.Offset < 0 || piece.Length < 0 || piece.Length > size-offset {
				return "", t, fmt.Errorf("split %d reads bytes %d+%d of a file of %d", i, offset, piece.Length, size)
			}
			pl.table.Bytes += piece.Length
			pl.split = append(pl.split, protocol.Range{File: files[n], Offset: offset, Length: piece.Length, Size: size})
		}
		if err := pl.closeSplit(ctx); err != nil {
			return "", t, err
		}
	}
	if pl.full || pl.table.Count == 0 || pl.table.Bytes < 0 {
		return "", t, fmt.Errorf("%d splits of given bounds: a stage has 1 to %d", len(splits), protocol.MaxTasks)
	}
	return pl.store(ctx)
}

// EmptySplits stores a table of n empty splits, for tasks that generate their output.
func EmptySplits(ctx context.Context, p dag.Adder, n int) (table protocol.CID, err error) {
	if n < 1 || n > protocol.MaxTasks {
		return "", fmt.Errorf("%d splits: a stage has 1 to %d", n, protocol.MaxTasks)
	}
	pl := planner{put: p, size: 1}
	for range n {
		if err := pl.closeSplit(ctx); err != nil {
			return "", err
		}
	}
	table, _, err = pl.store(ctx)
	return table, err
}

func describePath(path string, file protocol.CID) string {
	if path == "" {
		return file.String()
	}
	return path
}

func packOf(name string) protocol.Pack {
	switch {
	case strings.HasSuffix(name, ".gz"):
		return protocol.Gzip
	case strings.HasSuffix(name, ".zst"):
		return protocol.Zstd
	case strings.HasSuffix(name, ".bz2"):
		return protocol.Bzip2
	}
	return protocol.Plain
}
