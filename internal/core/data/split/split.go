package split

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/protocol"
)

// Split is the input of a task: ranges of files and the format of their records. See storage.Split
// for details.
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

// ErrBinary is wrapped by the error for a binary file among inputs that must be text. See
// storage.ErrBinary for details.
var ErrBinary = errors.New("it is binary data (or UTF-16 without a byte-order mark), not lines of text")

func binaryError(name string) error {
	return fmt.Errorf("%s: %w: convert it to CSV or JSON lines, set format: parquet if it is Parquet, or set format: lines to read its bytes as lines",
		name, ErrBinary)
}

// nameBudget bounds the total length of the file names stored with one split. A page of 64 splits
// then grows by at most 0.6 MiB and still fits in a block.
const nameBudget = 8 << 10

// shortNames returns names with the longest ones shortened from the left to fit nameBudget.
func shortNames(names []string) []string {
	const ellipsis = "..."
	limit := nameBudget / len(names)
	out := slices.Clone(names)
	for i, name := range out {
		if len(name) > limit {
			out[i] = ellipsis + strings.ToValidUTF8(name[len(name)-limit+len(ellipsis):], "")
		}
	}
	return out
}

// FileName returns a name for the file of range i, for use in messages. See storage.Split.FileName
// for details.
func (s Split) FileName(i int) string {
	switch {
	case i < len(s.Files) && s.Files[i] != "":
		return s.Files[i]
	case s.Name != "":
		return s.Name
	}
	return "file " + s.Ranges[i].File.String()
}

// Part returns a split that reads only range i.
func (s Split) Part(i int) Split { return s.with(i, s.Ranges[i]) }

// Head returns a split that reads the file of range i from its beginning. See storage.Split.Head
// for details.
func (s Split) Head(i int, n int64) Split {
	r := s.Ranges[i]
	if r.Length < r.Size { // a whole file may be compressed or in UTF-16, so it cannot be cut
		r.Offset = 0
		r.Length = min(n, r.Size)
	}
	return s.with(i, r)
}

// Before returns a split that reads the lines of the file that precede range i.
func (s Split) Before(i int) Split {
	r := s.Ranges[i]
	r.Offset, r.Length = 0, r.Offset
	return s.with(i, r)
}

func (s Split) with(i int, r protocol.Range) Split {
	s.Name = s.FileName(i)
	s.Ranges, s.Files = []protocol.Range{r}, nil
	return s
}

// IsHidden reports whether an element of a slash-separated relative path begins with a dot or an
// underscore. See storage.IsHidden for details.
func IsHidden(path string) bool {
	for name := range strings.SplitSeq(path, "/") {
		if strings.HasPrefix(name, ".") || strings.HasPrefix(name, "_") {
			return true
		}
	}
	return false
}

// IsMetadata reports whether a file that an input names directly, perhaps through a pattern, is a
// marker or checksum that a writer left next to its Parquet files.
func IsMetadata(name string) bool {
	return IsHidden(path.Base(name)) && !strings.HasSuffix(name, ".parquet")
}
