package split

import (
	"bytes"
	"errors"
	"io"

	"github.com/meshnode/meshnode/internal/core/data/unixfs"
	"github.com/meshnode/meshnode/internal/core/task/csvfile"
	"github.com/meshnode/meshnode/protocol"
)

// rowFinder finds the row boundaries of a CSV file, with the parser that tasks use. It only moves
// forward.
type rowFinder struct {
	rows       *csvfile.Reader // nil after a row without an end
	mark, size int64
}

// newRowFinder returns a rowFinder that moves the offset of file. Without a format, a quoted field
// may follow any of the common separators.
func newRowFinder(file *unixfs.File, mark int, format *csvfile.Format) (*rowFinder, error) {
	var layout csvfile.Layout
	if format != nil {
		text, err := newTextReader(io.NewSectionReader(file, 0, file.Size()), false)
		if err == nil {
			layout, err = format.Detect(csvfile.Head(text, new(bytes.Buffer)))
		}
		if err != nil && !isBadRow(err) {
			return nil, err
		}
	}
	file.SetOffset(int64(mark))
	r := &rowFinder{rows: csvfile.NewReader(file, layout.Dialect), mark: int64(mark), size: file.Size()}
	if err := r.rows.SkipLines(layout.Skip); err != nil && err != io.EOF && !isBadRow(err) {
		return nil, err
	}
	return r, nil
}

// isBadRow reports whether err is about the file's content. The task that reads the row reports it.
func isBadRow(err error) bool { return errors.As(err, new(*csvfile.LineError)) }

// next returns the start of the first row at or after offset, or the size of the file. It reports
// false if a quote is never closed, which means that the file does not follow CSV quoting.
func (r *rowFinder) next(offset int64) (int64, bool, error) {
	if r.rows == nil {
		return r.size, false, nil
	}
	at, err := r.rows.SkipTo(max(1, offset-r.mark))
	if isBadRow(err) {
		r.rows = nil
		return r.size, false, nil
	}
	return r.mark + at, true, err
}

// align moves both ends of a range to row boundaries. The result may be empty.
func (r *rowFinder) align(piece protocol.Range) (_ protocol.Range, err error) {
	if piece.Offset > 0 {
		if piece.Offset, _, err = r.next(piece.Offset); err != nil {
			return piece, err
		}
	}
	end, _, err := r.next(piece.Offset + piece.Length)
	piece.Length = end - piece.Offset
	return piece, err
}
