package csvfile

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/meshnode/meshnode/internal/core/task/record"
)

const (
	// headBytes is how much of a file Detect reads, unless the first row is longer.
	headBytes = 16 << 10
	// sampleRows is the number of rows that Detect compares.
	sampleRows = 20
)

// separators are the candidates for detection, in order of preference.
const separators = ",;\t|"

// Format is what the user has specified about CSV files.
type Format struct {
	Dialect          // an empty Comma or Quote is detected
	Skip    int64    // lines to ignore at the start of each file
	Header  bool     // the first row is a header
	Names   []string // with Header, the columns that must exist; otherwise all columns, if known
}

// Layout describes one file.
type Layout struct {
	Dialect
	Skip  int64    // lines to ignore at the start, including a "sep=" line
	Size  int64    // an upper bound for the size of those lines, in bytes
	First []string // the first row, or nil if the file has no rows
	Line  int64    // the line on which the first row starts
}

// Head returns a function for Detect that reads the start of r into seen.
func Head(r io.Reader, seen *bytes.Buffer) func(n int64) ([]byte, error) {
	return func(n int64) ([]byte, error) {
		_, err := seen.ReadFrom(io.LimitReader(r, n-int64(seen.Len())))
		return seen.Bytes(), err
	}
}

// Detect determines the layout of a file. The function head returns the first n bytes of the file,
// or all of a shorter file. The splitter and every task that reads part of a file get the same layout.
func (f Format) Detect(head func(n int64) ([]byte, error)) (Layout, error) {
	for n := int64(headBytes); ; n *= 4 {
		data, err := head(n)
		if err != nil {
			return Layout{}, err
		}
		whole := int64(len(data)) < n || n >= record.Max
		if !whole {
			data = data[:bytes.LastIndexAny(data, "\r\n")+1]
		}
		layout, err := f.detect(data)
		invalid := err != nil && !errors.Is(err, errUnclosed) // more data may close a quote
		if whole || layout.First != nil || invalid {
			return layout, err
		}
	}
}

func (f Format) detect(data []byte) (Layout, error) {
	if comma, ok := declaredSeparator(data); ok {
		f.Comma = cmp.Or(f.Comma, comma)
		f.Skip = max(1, f.Skip)
	}
	candidates := strings.Split(separators, "")
	if f.Comma != "" {
		candidates = []string{f.Comma}
	}
	best := f.try(data, candidates[0])
	rival := ""
	for _, comma := range candidates[1:] {
		if best.fit == fitsNames {
			break
		}
		next := f.try(data, comma)
		lastResort := best.fit <= fitsNothing && f.Header
		barIsPlausible := next.fit >= fitsNames || lastResort
		switch {
		case comma == "|" && !barIsPlausible:
			// A bar is common in data, so only a header can establish it as the separator.
		case next.fit > best.fit:
			best, rival = next, ""
		case next.fit == best.fit && next.fit == fitsRows:
			rival = comma
		}
	}
	if rival != "" {
		best.err = &LineError{Line: best.Line, Err: fmt.Errorf("the separator could be %q or %q: choose one with the option comma", best.Comma, rival)}
	}
	namesUnpadded := f.Header && f.Names != nil && !slices.ContainsFunc(f.Names, startsWithSpace)
	if namesUnpadded && !f.Trim && isPadded(best.First) {
		f.Trim = true // the names match only without their padding, so the data is padded too
		return f.detect(data)
	}
	return best.Layout, best.err
}

// isPadded reports whether a space follows every separator of a row.
func isPadded(row []string) bool {
	return len(row) > 1 && !slices.ContainsFunc(row[1:], func(field string) bool { return !startsWithSpace(field) })
}

func startsWithSpace(field string) bool { return strings.HasPrefix(field, " ") }

// declaredSeparator returns the separator of an initial line such as "sep=;", which Excel honors.
func declaredSeparator(data []byte) (string, bool) {
	data = bytes.TrimPrefix(data, []byte(byteOrderMark))
	if end := bytes.IndexAny(data, "\r\n"); end >= 0 {
		data = data[:end]
	}
	comma, ok := strings.CutPrefix(strings.Trim(string(data), `"`), "sep=")
	return comma, ok && utf8.RuneCountInString(comma) == 1
}

// fit ranks how well a separator explains the start of a file.
type fit int

const (
	fitsNothing fit = iota
	fitsLoosely     // it divides the header, or every row, but into varying numbers of fields
	fitsStrays      // all rows have the same width, but some quotes are in unusual places
	fitsRows        // all rows have the same width
	fitsNames       // the first row has the expected column names
)

// trial is the result of reading the start of a file with one separator.
type trial struct {
	Layout
	fit  fit
	err  error
	stop error // what ended the sample early
	tidy bool  // all rows have the same width, and no misplaced quotes
}

// try reads the start of a file with one separator. It prefers backslashes for quoting if only they
// explain the rows.
func (f Format) try(data []byte, comma string) trial {
	f.Comma = comma
	t := f.sample(data)
	if errors.Is(t.stop, errBackslash) {
		f.Quote = Backslash
		if other := f.sample(data); other.tidy {
			return other
		}
	}
	return t
}

func (f Format) sample(data []byte) trial {
	t := trial{Dialect: f.Dialect, Skip: f.Skip}
	rows := NewReader(bytes.NewReader(data), f.Dialect)
	var row [][]byte
	err := rows.SkipLines(f.Skip)
	t.Size = rows.size
	if err == nil {
		row, err = rows.Next()
	}
	if err != nil {
		if err != io.EOF {
			t.err, t.stop = err, err
		}
		return t
	}
	t.First = toStrings(row)
	t.Line = rows.Line()
	narrowest, widest, filled := len(row), len(row), 0
	for range sampleRows {
		if row, t.stop = rows.Next(); t.stop != nil { // the task that reads a bad row reports it
			break
		}
		narrowest, widest = min(narrowest, len(row)), max(widest, len(row))
		filled = max(filled, Named(toStrings(row)))
	}
	t.fit = f.rank(t.First, narrowest, widest, rows.strays)
	noBadRow := t.stop == nil || t.stop == io.EOF
	t.tidy = narrowest == widest && rows.strays == 0 && noBadRow
	takesNamesFromFile := f.Header && f.Names == nil
	onlyFirstField := Named(t.First) == 1 && t.First[0] != ""
	if takesNamesFromFile && onlyFirstField && filled > 1 {
		t.err = &LineError{Line: t.Line, Err: fmt.Errorf("%.60q looks like a title, not a header: "+
			"set skip to the number of lines above the header", t.First[0])}
	}
	return t
}

func (f Format) rank(first []string, narrowest, widest, strays int) fit {
	if f.Names != nil {
		if _, err := Select(first, f.Names); err == nil {
			return fitsNames
		}
	}
	switch {
	case len(first) == 1, !f.Header && f.Names != nil && len(first) != len(f.Names):
		return fitsNothing
	case narrowest == widest && strays == 0:
		return fitsRows
	case narrowest == widest:
		return fitsStrays
	case f.Header || narrowest > 1:
		return fitsLoosely
	}
	return fitsNothing
}

func toStrings(row [][]byte) []string {
	out := slices.Grow([]string(nil), len(row))
	for _, field := range row {
		out = append(out, string(field))
	}
	return out
}
