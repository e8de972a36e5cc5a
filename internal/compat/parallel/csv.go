package parallel

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/base/stream"
	"github.com/meshnode/meshnode/internal/core/task/csvfile"
)

// table reads a spreadsheet as job files do, and returns its header and up to limit further rows.
func (s *scanner) table(limit int) (names Record, rows []Record, err error) {
	reader, err := s.csvReader()
	if err == nil {
		names, err = nextRow(reader, nil)
	}
	var header *csvfile.Header
	if len(names) > 1 { // in a list of words, one may equal the column's name
		header = csvfile.NewHeader(names)
	}
	for err == nil && len(rows) < limit {
		var row Record
		if row, err = nextRow(reader, header); err == nil {
			rows = append(rows, s.format.trim(row))
		}
	}
	if errors.Is(err, io.EOF) {
		return names, rows, nil
	}
	return names, rows, withOwnRemedy(err)
}

// csvReader returns a reader whose next row is the header.
func (s *scanner) csvReader() (*csvfile.Reader, error) {
	text := s.text()
	var head bytes.Buffer
	start := csvfile.Head(text, &head)

	separator, _ := s.format.Columns.LiteralPrefix()
	named, err := namedSeparators(s.format.Template, start)
	if err != nil {
		return nil, err
	}
	if len(named) == 1 && named[0] != separator {
		separator = named[0]
		s.format.Trim = cmp.Or(s.format.Trim, "lr") // as with --colsep
	}

	trimsBothSides := strings.Contains(s.format.Trim, "l") && strings.Contains(s.format.Trim, "r")
	layout, err := csvfile.Format{Comma: separator, Trim: trimsBothSides}.Detect(start)
	if err != nil {
		return nil, err
	}
	reader := csvfile.NewReader(io.MultiReader(&head, text), layout.Dialect)
	return reader, reader.SkipLines(layout.Skip)
}

// namedSeparators returns the separators with which a file's header has a column that a template names. Head is as for
// csvfile.Format.Detect.
func namedSeparators(template string, head func(int64) ([]byte, error)) (named []string, err error) {
	if template == "" {
		return nil, nil
	}
	template = strings.ToLower(template)
	isNamed := func(name string) bool { return namesColumn(template, strings.ToLower(strings.TrimSpace(name))) }
	for _, separator := range usualSeparators {
		layout, err := csvfile.Format{Comma: separator.text}.Detect(head)
		if _, misfits := errors.AsType[*csvfile.LineError](err); err != nil && !misfits {
			return nil, err
		}
		if slices.ContainsFunc(layout.First, isNamed) {
			named = append(named, separator.text)
		}
	}
	return named, nil
}

// text returns the scanner's lines as a stream, which so has the limits of every source.
func (s *scanner) text() io.Reader {
	var unread strings.Reader
	return stream.Func(func(p []byte) (int, error) {
		if unread.Len() == 0 {
			read := s.line
			if s.format.Continue && s.count > 0 { // it does not apply to the header
				read = s.next
			}
			line, err := read()
			if err != nil {
				return 0, err
			}
			unread.Reset(line + "\n")
		}
		return unread.Read(p)
	})
}

// nextRow returns the next row that has a value and does not repeat the header, which may be nil.
func nextRow(reader *csvfile.Reader, header *csvfile.Header) (Record, error) {
	for {
		fields, err := reader.Next()
		if err != nil {
			return nil, err
		}
		repeats := false
		if header != nil {
			if repeats, err = header.Repeats(fields); err != nil {
				return nil, &csvfile.LineError{Line: reader.Line(), Err: err}
			}
		}

		row, size := make(Record, len(fields)), 0
		for i, field := range fields {
			row[i] = string(field)
			size += len(field)
		}
		if size > MaxValue {
			return nil, fmt.Errorf("the row at line %d is longer than %d bytes; check that its quotes are closed", reader.Line(), MaxValue)
		}
		if !repeats && filled(row) > 0 {
			return row, nil
		}
	}
}

// withOwnRemedy replaces a remedy that names the options of job files.
func withOwnRemedy(err error) error {
	at, hasLine := errors.AsType[*csvfile.LineError](err)
	flaw, isFlaw := errors.AsType[*csvfile.Flaw](err)
	if !hasLine || !isFlaw {
		return err
	}
	return fmt.Errorf(`line %d: %s; correct it, or take the lines as they are with -d '\n'`, at.Line, flaw.Problem)
}

// splitQuoted is like split for a line whose separator is a pattern, or that is no line of a file. A value that starts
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
	dialect := csvfile.Dialect{Comma: ","}
	fields, err := csvfile.NewReader(strings.NewReader(strings.Trim(value, " \r")), dialect).Next()
	if err != nil || len(fields) != 1 {
		return value
	}
	return string(fields[0])
}
