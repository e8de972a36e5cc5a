// Package csvfile reads CSV as spreadsheets and Python's csv module write it.
//
// [Format.Detect] examines the start of a file to find its separator and first row. [Reader] parses
// rows, and [Select] and [Header] match columns by name. Input that has more than one plausible
// reading is an error whose text names the option of the csv operation that resolves it.
//
// The package starts no goroutines. A Reader must be used by one goroutine at a time.
package csvfile

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/bits"
	"slices"

	"github.com/meshnode/meshnode/internal/dataflow/record"
)

const byteOrderMark = "\ufeff"

var (
	errUnclosed = errors.New("a quoted field is never closed: add the missing quote, or set multiline: true if the file has line breaks inside fields")
	errTooLong  = fmt.Errorf("the row is longer than %d MiB: check for a quote that is never closed", record.Max>>20)
	errRunaway  = errors.New(`a quoted field spans several lines and has text after its closing quote: add the missing quote, or double it ("") if it is data`)
	errPadded   = errors.New("a quoted field begins with blanks: set trim: true to ignore blanks around fields")
)

// LineError is an error in the row that starts on a given line.
type LineError struct {
	Line int64 // counted from 1
	Err  error
}

func (e *LineError) Error() string { return fmt.Sprintf("line %d: %v", e.Line, e.Err) }

func (e *LineError) Unwrap() error { return e.Err }

// Reader parses CSV rows. A row ends with LF, CRLF or CR. A quote is special only at the start of
// a field. Rows whose fields are all unquoted and blank are skipped.
type Reader struct {
	lines *bufio.Scanner
	comma []byte
	trim  bool

	read   int64 // lines consumed
	size   int64 // bytes consumed
	start  int64 // the line on which the current row starts
	ending byte  // the character that ended the last line
	fields [][]byte
	text   []byte // the unescaped fields of a row that has quotes
	ends   []int  // the end of each field in text
	// strays counts quotes in unusual places, which suggest that the separator is wrong.
	strays int
	// skipped is the largest number of fields in a row that was skipped for being blank.
	skipped int

	run     []byte // plain lines that have been scanned but not consumed; see Project
	wantRun bool   // the next token is such a run, which may be empty
	backoff int    // rows until Project looks for a run again
}

// NewReader returns a Reader for fields separated by comma. With trim, it ignores blanks around
// fields.
func NewReader(r io.Reader, comma string, trim bool) *Reader {
	rows := &Reader{lines: bufio.NewScanner(r), comma: []byte(comma), trim: trim}
	rows.lines.Buffer(make([]byte, 0, runBytes), record.Max)
	rows.lines.Split(rows.splitLine)
	return rows
}

// splitLine is a bufio.SplitFunc for all three line endings.
func (r *Reader) splitLine(data []byte, atEOF bool) (advance int, line []byte, err error) {
	if r.wantRun && len(data) > 0 {
		line = plainLines(data, r.comma[0])
		r.size += int64(len(line))
		return len(line), line, nil
	}
	end := bytes.IndexByte(data, '\n')
	line, advance, r.ending = data, len(data), '\n'
	if end >= 0 {
		line, advance = data[:end], end+1
	}
	if cr := bytes.IndexByte(line, '\r'); cr >= 0 {
		if len(bytes.TrimLeft(line[cr:], "\r")) > 0 {
			end, advance, r.ending = cr, cr+1, '\r'
		}
		line = line[:cr]
	}
	if end < 0 && (!atEOF || len(data) == 0) {
		return 0, nil, nil
	}
	r.size += int64(advance)
	return advance, line, nil
}

func (r *Reader) nextLine() ([]byte, error) {
	if line, rest, ok := bytes.Cut(r.run, []byte("\n")); ok {
		r.run, r.read, r.ending = rest, r.read+1, '\n'
		return line, nil
	}
	if r.lines.Scan() {
		r.read++
		return r.lines.Bytes(), nil
	}
	switch err := r.lines.Err(); {
	case errors.Is(err, bufio.ErrTooLong):
		return nil, r.fail(errTooLong)
	case err != nil:
		return nil, err
	}
	return nil, io.EOF
}

func (r *Reader) fail(err error) error { return &LineError{Line: r.start, Err: err} }

// Line returns the line on which the last row started, counted from 1.
func (r *Reader) Line() int64 { return r.start }

// SkipLines discards n lines without parsing them. It returns io.EOF if there are fewer.
func (r *Reader) SkipLines(n int64) error {
	for ; n > 0; n-- {
		if _, err := r.nextLine(); err != nil {
			return err
		}
	}
	return nil
}

// Next returns the fields of the next row, or io.EOF. They are valid until the next call.
func (r *Reader) Next() ([][]byte, error) {
	for {
		r.start = r.read + 1
		line, err := r.nextLine()
		if err != nil {
			return nil, err
		}
		line = bytes.TrimPrefix(line, []byte(byteOrderMark)) // concatenated files can have several
		if bytes.IndexByte(line, '"') >= 0 {
			return r.quotedRow(line)
		}
		if r.plainRow(line) {
			return r.fields, nil
		}
		r.skipped = max(r.skipped, len(r.fields))
	}
}

// Skipped reports whether a blank row with at least the given number of fields has been skipped.
func (r *Reader) Skipped(fields int) bool { return r.skipped >= fields }

// cut splits line at its first separator.
func (r *Reader) cut(line []byte) (field, rest []byte, more bool) {
	if len(r.comma) > 1 {
		return bytes.Cut(line, r.comma)
	}
	if i := bytes.IndexByte(line, r.comma[0]); i >= 0 {
		return line[:i], line[i+1:], true
	}
	return line, nil, false
}

// plainRow splits a line without quotes, and reports whether it has any content.
func (r *Reader) plainRow(line []byte) (filled bool) {
	if len(r.comma) == 1 {
		r.fields = appendSplit(r.fields[:0], line, r.comma[0])
	} else {
		r.fields = slices.AppendSeq(r.fields[:0], bytes.SplitSeq(line, r.comma))
	}
	if r.trim {
		for i, field := range r.fields {
			r.fields[i] = trimBlanks(field)
		}
	}
	return slices.ContainsFunc(r.fields, func(field []byte) bool { return len(trimBlanks(field)) > 0 })
}

// appendSplit appends the parts of line between the separators. It examines eight bytes at a time,
// which is faster than a call of bytes.IndexByte for each short field.
func appendSplit(fields [][]byte, line []byte, separator byte) [][]byte {
	start, at := 0, 0
	for ; at+8 <= len(line); at += 8 {
		for found := matches(binary.LittleEndian.Uint64(line[at:]), separator); found != 0; found &= found - 1 {
			end := at + bits.TrailingZeros64(found)/8
			fields, start = append(fields, line[start:end]), end+1
		}
	}
	for ; at < len(line); at++ {
		if line[at] == separator {
			fields, start = append(fields, line[start:at]), at+1
		}
	}
	return append(fields, line[start:])
}

// quotedRow parses a row that has quotes and may continue on later lines.
func (r *Reader) quotedRow(line []byte) ([][]byte, error) {
	r.text, r.ends = r.text[:0], r.ends[:0]
	for more := true; more; {
		for r.trim && len(line) > 0 && isBlank(line[0]) && line[0] != r.comma[0] {
			line = line[1:]
		}
		var err error
		quoted, first := len(line) > 0 && line[0] == '"', r.read
		if quoted {
			if line, err = r.quotedText(line[1:]); err != nil {
				return nil, err
			}
		}
		var rest []byte
		if rest, line, more = r.cut(line); len(rest) > 0 {
			if err := r.bareText(rest, quoted, r.read > first); err != nil {
				return nil, err
			}
		}
		r.ends = append(r.ends, len(r.text))
	}
	r.fields = r.fields[:0]
	start := 0
	for _, end := range r.ends {
		r.fields, start = append(r.fields, r.text[start:end]), end
	}
	return r.fields, nil
}

// quotedText consumes a field through its closing quote, and returns the rest of that line.
func (r *Reader) quotedText(line []byte) ([]byte, error) {
	for {
		i := bytes.IndexByte(line, '"')
		switch {
		case i >= 0 && i+1 < len(line) && line[i+1] == '"':
			r.text, line = append(r.text, line[:i+1]...), line[i+2:]
			continue
		case i >= 0:
			r.text = append(r.text, line[:i]...)
			return line[i+1:], nil
		}
		if r.text = append(append(r.text, line...), r.ending); len(r.text) > record.Max {
			return nil, r.fail(errTooLong)
		}
		var err error
		if line, err = r.nextLine(); err == io.EOF {
			return nil, r.fail(errUnclosed)
		} else if err != nil {
			return nil, err
		}
	}
}

// bareText appends the unquoted text of a field. It refuses the two cases in which a lenient
// reading would merge rows or split a field.
func (r *Reader) bareText(text []byte, afterQuote, multiline bool) error {
	core := trimBlanks(text)
	switch {
	case multiline && len(core) > 0:
		return r.fail(errRunaway)
	case !afterQuote && len(core) > 0 && core[0] == '"' && bytes.Count(core, []byte(`"`))%2 == 1:
		return r.fail(errPadded)
	case afterQuote && len(core) > 0, bytes.IndexByte(core, '"') >= 0:
		r.strays++
	}
	if r.trim {
		text = core
	}
	r.text = append(r.text, text...)
	return nil
}

func isBlank(c byte) bool { return c == ' ' || c == '\t' }

func trimBlanks(text []byte) []byte {
	for len(text) > 0 && isBlank(text[0]) {
		text = text[1:]
	}
	for len(text) > 0 && isBlank(text[len(text)-1]) {
		text = text[:len(text)-1]
	}
	return text
}
