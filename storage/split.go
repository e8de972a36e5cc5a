package storage

import (
	"context"
	"io"

	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/internal/core/data/split"
	"github.com/meshnode/meshnode/internal/core/task/csvfile"
	"github.com/meshnode/meshnode/protocol"
)

// ErrBinary is wrapped by the error for a binary file among inputs that must be text. See
// Cut.TextOnly.
var ErrBinary = split.ErrBinary

// ErrPacked is wrapped by errors from reading a compressed file that cannot be decompressed. The
// file was truncated or corrupt before it was added, so every node fails in the same way.
var ErrPacked = split.ErrPacked

// Cut configures how inputs are cut into splits.
type Cut struct {
	Size  int64 // approximate bytes per split; 0 chooses by the input size and Slots
	Slots int   // number of splits that are read in parallel
	// Record is the length of each record. It is 0 for lines, and protocol.WholeFiles if files must
	// not be cut.
	Record int64
	// Sample is the approximate number of bytes to read, in pieces spread evenly over the inputs.
	// Zero reads everything. Compressed files are read whole.
	Sample int64
	// Packed disables decompression, whatever the file extension.
	Packed bool
	// Apart confines each split to one file and names the split after it.
	Apart bool
	// Text normalizes encodings and line endings (see protocol.SplitTable). Each compressed or
	// binary file becomes a split of its own. A split within one file is named after it.
	Text bool
	// TextOnly makes a binary file an error that wraps ErrBinary, either when the inputs are cut
	// or when the file is read. It has no effect without Text.
	TextOnly bool
	// ZeroTerminated means that lines end with a NUL byte instead of a newline. It turns Text off.
	ZeroTerminated bool
	// SkipHidden leaves out the files of a directory whose paths satisfy IsHidden.
	SkipHidden bool
	// Quoted means that a newline inside quotes does not end a line, as in CSV. It applies to Text,
	// and is assumed for .csv and .tsv files up to 256 MiB.
	Quoted bool
	// Steady makes a file's splits and name independent of other files and of the input's location,
	// so that only a changed file gets new splits. It implies Apart and a fixed default size, and
	// makes names relative to their input.
	Steady bool
	// Gather, if set, lets one split take ranges of scattered and spread inputs that one node holds,
	// wherever they are in the input. That makes fewer splits, which are not in the order of the input.
	Gather Locator
	// CSV, if set, is the format in which tasks will read the files. Where Quoted applies, each file is
	// then cut by the dialect that its reader will detect.
	CSV *CSVFormat
}

// CSVFormat holds the options with which built-in operations read CSV files.
type CSVFormat = csvfile.Format

// Locator finds where blocks are stored.
type Locator = interface {
	// Places returns a name for each block. Some node holds all blocks that have the same one.
	Places(ctx context.Context, blocks []protocol.CID) map[protocol.CID]string
}

// SizedLocator is a Locator that can balance the bytes among the places.
type SizedLocator = interface {
	Locator
	// PlacesBySize is like Places, given the bytes of input that are stored with each block.
	PlacesBySize(ctx context.Context, sizes map[protocol.CID]int64) map[protocol.CID]string
}

// Source is an input file or directory and its name.
type Source struct {
	Root protocol.CID
	Name string
	// Scattered means that the input's holders differ from those of other inputs, and Spread that each
	// of its segments has holders of its own. If the size of splits is left to CutInputs, it then avoids
	// splits that no one node holds.
	Scattered, Spread bool
}

// CutInputs cuts the files of all inputs into splits, in order, and stores the split table. Small
// files are packed together. A large file is cut at multiples of the split size, and a short tail
// joins the previous split. Ranges need not end on line boundaries; see Split.Open. Files that end
// in .gz, .zst or .bz2 are not cut.
//
// Each split contains at least one record, where that is cheap to determine. Empty files are
// ignored, and inputs without content produce one empty split. The same inputs and Cut always
// produce the same table, unless Cut.Gather is set.
func CutInputs(ctx context.Context, g Getter, p Putter, inputs []Source, cut Cut) (table protocol.CID, t protocol.SplitTable, err error) {
	sources := convert(inputs, func(s Source) split.Source { return split.Source(s) })
	return split.CutInputs(ctx, g, dag.AdderFor(p), sources, split.Cut(cut))
}

// Piece is a byte range of a file.
type Piece struct{ Offset, Length int64 }

// PlanPieces stores a split table with explicit boundaries. Split i consists of exactly the ranges
// splits[i] of file.
func PlanPieces(ctx context.Context, g Getter, p Putter, file protocol.CID, splits [][]Piece) (table protocol.CID, t protocol.SplitTable, err error) {
	return PlanPiecesOf(ctx, g, p, []protocol.CID{file}, splits)
}

// PlanPiecesOf is like PlanPieces, for the concatenation of files. Each range must lie within one of them.
func PlanPiecesOf(ctx context.Context, g Getter, p Putter, files []protocol.CID, splits [][]Piece) (table protocol.CID, t protocol.SplitTable, err error) {
	pieces := convert(splits, func(pieces []Piece) []split.Piece {
		return convert(pieces, func(piece Piece) split.Piece { return split.Piece(piece) })
	})
	return split.PlanPieces(ctx, g, dag.AdderFor(p), files, pieces)
}

// EmptySplits stores a table of n empty splits, for tasks that generate their output.
func EmptySplits(ctx context.Context, p Putter, n int) (table protocol.CID, err error) {
	return split.EmptySplits(ctx, dag.AdderFor(p), n)
}

// Split is the input of a task: ranges of files and the format of their records. See
// protocol.SplitTable.
type Split struct {
	Ranges []protocol.Range
	Record int64
	Text   bool
	Name   string // the file that contains the split, if it was cut with Apart or Text

	// The following fields are omitted when empty, so that they do not change the memoization
	// keys of splits that do not use them.

	Files          []string `cbor:",omitempty"` // see FileName
	TextOnly       bool     `cbor:",omitempty"`
	ZeroTerminated bool     `cbor:",omitempty"`
}

// Open returns a reader of the split's records. It fetches only the blocks that it needs, using
// ctx. The caller must close it unless it is read to the end.
//
// Ranges of lines may begin and end anywhere. As in Hadoop's TextInputFormat, a range yields every
// whole line whose first byte is inside it. A file's last line gets a newline if it has none, so
// lines from different files never merge. Text is returned without byte-order marks and with
// normalized line endings. Other records are returned exactly as the ranges delimit them.
func (s Split) Open(ctx context.Context, g Getter) io.ReadCloser { return split.Split(s).Open(ctx, g) }

// FileName returns a name for the file of range i, for use in messages. It falls back to the
// file's CID if the split table has no name.
func (s Split) FileName(i int) string { return split.Split(s).FileName(i) }

// Part returns a split that reads only range i.
func (s Split) Part(i int) Split { return Split(split.Split(s).Part(i)) }

// Head returns a split that reads the file of range i from its beginning. It covers at least the
// first n bytes, and may cover the whole file.
func (s Split) Head(i int, n int64) Split { return Split(split.Split(s).Head(i, n)) }

// Before returns a split that reads the lines of the file that precede range i.
func (s Split) Before(i int) Split { return Split(split.Split(s).Before(i)) }

// SelfContained reports whether a range is large enough, or is cut so, that its neighbors need few of
// its leaves. They are then not worth caching.
func SelfContained(r protocol.Range) bool { return split.SelfContained(r) }

// Samples returns up to n leaves that are evenly spaced over the split's bytes. The nodes that have them
// probably have the rest. It reads the inner nodes of the files, and no leaves.
func (s *Splits) Samples(ctx context.Context, g Getter, in Split, n int) ([]protocol.CID, error) {
	return s.impl.Samples(ctx, g, split.Split(in), n)
}

// FindSplit returns one split of a table.
func FindSplit(ctx context.Context, g Getter, table protocol.CID, index int) (Split, error) {
	found, err := split.FindSplit(ctx, g, table, index)
	return Split(found), err
}

// Splits looks up splits and caches the tables and pages that it reads. A node runs many tasks of a
// large job, and decoding the table takes longer than a small task.
type Splits struct{ impl *split.Splits }

// NewSplits returns a Splits with empty caches.
func NewSplits() *Splits { return &Splits{split.NewSplits()} }

// Find is like FindSplit. The result shares memory with the cache and must not be modified.
func (s *Splits) Find(ctx context.Context, g Getter, table protocol.CID, index int) (Split, error) {
	found, err := s.impl.Find(ctx, g, table, index)
	return Split(found), err
}

// Open is like Split.Open, but decodes a file's root, which may have a thousand links, only once
// for all its splits.
func (s *Splits) Open(ctx context.Context, g Getter, in Split) io.ReadCloser {
	return s.impl.Open(ctx, g, split.Split(in))
}

// PagesAround returns the page of a split and the neighboring pages, for prefetching. It returns
// nil if it returned them recently, or if the table is invalid, which Find reports.
func (s *Splits) PagesAround(ctx context.Context, g Getter, table protocol.CID, index int) []protocol.CID {
	return s.impl.PagesAround(ctx, g, table, index)
}

// IsHidden reports whether an element of a slash-separated relative path begins with a dot or an
// underscore. Hadoop and Spark skip such files in input directories, because they hold metadata,
// such as _SUCCESS markers and .crc checksums.
func IsHidden(path string) bool { return split.IsHidden(path) }

// IsBinary reports whether data that begins with head is clearly not text: it contains a NUL, is a
// PDF, or has both control characters and invalid UTF-8. Logs with color codes and text in any code
// page count as text.
func IsBinary(head []byte) bool { return split.IsBinary(head) }

// WholeLetters returns head without an incomplete UTF-8 sequence at its end.
func WholeLetters(head []byte) []byte { return split.WholeLetters(head) }
