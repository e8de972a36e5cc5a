package parallel

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"

	"github.com/meshnode/meshnode/internal/base/bom"
)

// Limits on input sources. Reading stops as soon as one is exceeded.
const (
	// MaxValue bounds one record, which has to fit into a command line.
	MaxValue = 128 << 10
	// MaxRecords bounds the records of one run.
	MaxRecords = 1 << 24
	// MaxSource bounds the bytes of one source, which is held in memory.
	MaxSource = 512 << 20
)

// whitespace is what -r and --trim treat as blank.
const whitespace = " \t\n\v\f\r"

// Format describes how a source is divided into records.
type Format struct {
	End       byte           // terminates a record
	Columns   *regexp.Regexp // separates a record's columns; nil for one column
	SkipBlank bool           // drop records that are empty or whitespace
	Continue  bool           // a record that ends in whitespace continues with the next one (-L)
	Trim      string         // sides from which values lose whitespace: "l", "r" or both
	// Text means that a file may have a byte order mark, CRLF line endings if its first line has one, and CR line
	// endings if it has no others.
	Text bool
	// Template is the text that names the columns, if the user has left their separator open. The header of a file
	// may then show another separator than Columns.
	Template string

	table  bool // it is a spreadsheet with a header
	quoted bool // its header has quotes; see splitQuoted
}

// Record is what one source contributes to a command: one value for each column.
type Record []string

// lineList holds unsplit records in chunks, so that growing it copies nothing.
type lineList struct {
	chunks [][]string
	n      int
}

const linesPerChunk = 1 << 14

func (l *lineList) add(s string) {
	if l.n%linesPerChunk == 0 {
		l.chunks = append(l.chunks, nil)
	}
	last := &l.chunks[len(l.chunks)-1]
	*last, l.n = append(*last, s), l.n+1
}

// scanner reads the records of one source.
type scanner struct {
	in     *bufio.Scanner
	format Format
	count  int
	size   int64
	crlf   bool // the first line has ended with a carriage return
}

func newScanner(r io.Reader, f Format) *scanner {
	if f.Text {
		r = withLineFeeds(bom.NewReader(r))
	}
	in := bufio.NewScanner(r)
	in.Buffer(nil, MaxValue+1)
	in.Split(func(data []byte, atEOF bool) (int, []byte, error) {
		if i := bytes.IndexByte(data, f.End); i >= 0 {
			return i + 1, data[:i], nil
		}
		if atEOF && len(data) > 0 {
			return len(data), data, nil
		}
		return 0, nil, nil
	})
	return &scanner{in: in, format: f}
}

func (s *scanner) tooLong() error {
	return fmt.Errorf("record %d is longer than %d bytes, which is the most that fits into a command; use --pipe to pass it on standard input",
		s.count, MaxValue)
}

// line returns the text up to the next terminator, or io.EOF.
func (s *scanner) line() (string, error) {
	s.count++
	if !s.in.Scan() {
		switch err := s.in.Err(); {
		case errors.Is(err, bufio.ErrTooLong):
			return "", s.tooLong()
		case err != nil:
			return "", err
		}
		return "", io.EOF
	}
	text := s.in.Text()
	if s.size += int64(len(text)) + 1; s.size > MaxSource {
		return "", fmt.Errorf("it is larger than %d MiB; feed it in parts, or use --pipe", MaxSource>>20)
	}
	if strings.Contains(text, "\x00") {
		return "", fmt.Errorf("record %d contains a NUL byte, which a command cannot hold; use -0 if NUL separates the records", s.count)
	}
	if s.count == 1 {
		s.crlf = s.format.Text && strings.HasSuffix(text, "\r")
	}
	if s.crlf {
		text = strings.TrimSuffix(text, "\r")
	}
	return text, nil
}

// next returns the next record without splitting it, or io.EOF.
func (s *scanner) next() (string, error) {
	var pending strings.Builder
	for {
		text, err := s.line()
		switch {
		case errors.Is(err, io.EOF) && pending.Len() > 0:
			return pending.String(), nil
		case err != nil:
			return "", err
		case s.format.SkipBlank && strings.Trim(text, whitespace) == "":
			continue
		}
		if pending.Len()+len(text) > MaxValue {
			return "", s.tooLong()
		}
		if !s.format.Continue {
			return text, nil
		}
		pending.WriteString(text)
		if all := pending.String(); all == "" || !strings.Contains(whitespace, all[len(all)-1:]) {
			return all, nil
		}
	}
}

// all reads up to limit records.
func (s *scanner) all(limit int) (*lineList, error) {
	out := &lineList{}
	for out.n < limit {
		text, err := s.next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, err
		}
		out.add(text)
	}
	return out, nil
}

// records splits lines into columns and trims the values.
func (f Format) records(l *lineList) ([]Record, error) {
	out := make([]Record, 0, l.n)
	for _, chunk := range l.chunks {
		for _, text := range chunk {
			record, err := f.split(text)
			if err != nil {
				return nil, err
			}
			out = append(out, f.trim(record))
		}
	}
	return out, nil
}

// trim removes whitespace from the values of a record, which it returns.
func (f Format) trim(record Record) Record {
	for i := range record {
		if strings.Contains(f.Trim, "l") {
			record[i] = strings.TrimLeft(record[i], whitespace)
		}
		if strings.Contains(f.Trim, "r") {
			record[i] = strings.TrimRight(record[i], whitespace)
		}
	}
	return record
}

// split divides text into columns. As in Perl, each group of the separator adds a column.
func (f Format) split(text string) (Record, error) {
	if f.Columns == nil {
		return Record{text}, nil
	}
	if f.quoted {
		return f.splitQuoted(text)
	}
	var record Record
	start := 0
	for _, m := range f.Columns.FindAllStringSubmatchIndex(text, -1) {
		if m[0] == m[1] {
			return nil, f.emptySeparator()
		}
		record = append(record, text[start:m[0]])
		for g := 2; g < len(m); g += 2 {
			record = append(record, text[max(m[g], 0):max(m[g+1], 0)])
		}
		start = m[1]
	}
	return append(record, text[start:]), nil
}

func (f Format) emptySeparator() error {
	return fmt.Errorf(`--colsep %q matches the empty string; it is a regular expression, so write \| for |`, f.Columns)
}
