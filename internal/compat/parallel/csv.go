package parallel

import (
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"strings"
)

// tableReader reads the rows of a spreadsheet as RFC 4180 describes them, so a quoted value may have line breaks.
//
// It hands the parser one line at a time. The parser thus never reads ahead, and line is the last line of its row.
type tableReader struct {
	lines  *scanner
	read   func() (string, error) // returns the next line
	parser *csv.Reader
	line   string
	unread strings.Reader // the rest of line
	size   int            // of the current row
	start  int            // the number of its first line
}

func newTableReader(lines *scanner) *tableReader {
	t := &tableReader{lines: lines, read: lines.line}
	separator, _ := lines.format.Columns.LiteralPrefix()
	t.parser = csv.NewReader(t)
	t.parser.Comma = rune(separator[0])
	t.parser.FieldsPerRecord = -1
	return t
}

// Read implements io.Reader for the parser.
func (t *tableReader) Read(p []byte) (n int, err error) {
	if t.unread.Len() == 0 {
		if t.size == 0 { // the parser skips empty lines
			t.start = t.lines.count + 1
		}
		if t.line, err = t.read(); err != nil {
			return 0, err
		}
		t.size += len(t.line)
		if t.size > MaxValue {
			return 0, fmt.Errorf("a quoted value is still open at line %d, after %d bytes; close its quotes", t.lines.count, MaxValue)
		}
		t.unread.Reset(t.line + "\n")
	}
	return t.unread.Read(p)
}

// next returns the next row that has a value, or io.EOF.
func (t *tableReader) next() (Record, error) {
	for {
		row, err := t.row()
		if err != nil || filled(row) > 0 {
			return row, err
		}
	}
}

// row returns the next row. A line that people have typed may have stray quotes, as in 5" disk. The parser's lazy mode
// would join such a line with the next rows, so the line is split by itself.
func (t *tableReader) row() (Record, error) {
	t.size = 0
	row, err := t.parser.Read()
	invalid, ok := errors.AsType[*csv.ParseError](err)
	if !ok {
		return row, err
	}
	if invalid.StartLine == invalid.Line && t.line != "" {
		if row, err := t.lines.format.splitQuoted(strings.TrimSuffix(t.line, "\r")); err == nil {
			return row, nil
		}
	}
	return nil, fmt.Errorf(`the row at line %d has a quoted value that does not end, or a quote that is not doubled `+
		`(correct it, or read quotes as text with -d '\n')`, t.start)
}

// all returns the header and up to limit further rows.
func (t *tableReader) all(limit int) (names Record, rows []Record, err error) {
	names, err = t.next()
	if t.lines.format.Continue { // which does not apply to the header
		t.read = t.lines.next
	}
	for err == nil && len(rows) < limit {
		var row Record
		if row, err = t.next(); err == nil {
			rows = append(rows, t.lines.format.trim(row))
		}
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return names, rows, err
}

// splitQuoted is like split for a line that is not strictly CSV, or whose separator is a pattern. A value that starts
// with a quote may contain separators until its quotes are balanced.
func (f Format) splitQuoted(text string) (record Record, err error) {
	start, counted, quotes := 0, 0, 0 // text[start:counted] is the value so far, and has that many quotes
	for _, at := range append(f.Columns.FindAllStringIndex(text, -1), []int{len(text), len(text) + 1}) {
		if at[0] == at[1] {
			return nil, f.emptySeparator()
		}
		quotes += strings.Count(text[counted:at[0]], `"`)
		counted = at[0]
		value := text[start:at[0]]
		if quotes%2 == 1 && isQuoted(value) {
			continue
		}
		record = append(record, unquote(value))
		start, counted, quotes = at[1], at[1], 0
	}
	if start <= len(text) {
		return nil, fmt.Errorf("a quoted value does not end on its line: %.40s", text[start:])
	}
	return record, nil
}

// unquote returns the content of a value in quotes, and any other value as it is.
func unquote(value string) string {
	if !isQuoted(value) {
		return value
	}
	fields, err := csv.NewReader(strings.NewReader(strings.Trim(value, " \r"))).Read()
	if err != nil || len(fields) != 1 {
		return value
	}
	return fields[0]
}
