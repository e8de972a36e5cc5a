package parallel

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
)

// Source is one input source: values of a command line, or the lines of a file.
type Source struct {
	Values []string
	File   string // "-" is standard input; "" are Values
	Linked bool   // to the source before it, not combined with it
}

// separators begin input sources on a command line.
var separators = []string{":::", ":::+", "::::", "::::+"}

// ParseSources takes the input sources off the end of a command line.
func ParseSources(line []string) (command []string, sources []Source, err error) {
	at := slices.IndexFunc(line, func(w string) bool { return slices.Contains(separators, w) })
	if at < 0 {
		return line, nil, nil
	}
	command = line[:at]
	for rest := line[at:]; len(rest) > 0; {
		end := 1 + slices.IndexFunc(rest[1:], func(w string) bool { return slices.Contains(separators, w) })
		if end == 0 {
			end = len(rest)
		}
		linked := rest[0] == ":::+" || rest[0] == "::::+"
		if linked && len(sources) == 0 {
			return nil, nil, fmt.Errorf("%s must follow another input source", rest[0])
		}
		switch words := rest[1:end]; rest[0] {
		case ":::", ":::+":
			sources = append(sources, Source{Values: words, Linked: linked})
		default:
			if len(words) == 0 {
				return nil, nil, fmt.Errorf("%s takes files, and got none", rest[0])
			}
			for _, name := range words {
				sources = append(sources, Source{File: name, Linked: linked})
			}
		}
		rest = rest[end:]
	}
	return command, sources, nil
}

// Input describes the input sources of a run.
type Input struct {
	Sources []Source
	Format  Format
	Link    bool // pair all sources, repeating the shorter ones (--link)
	Header  bool // the first record of each source names its columns
	Limit   int  // maximum number of combined records; default MaxRecords
}

// Table is the combined content of the input sources.
type Table struct {
	Names    []string // column names, with Input.Header
	Records  []Record
	Padded   []int    // numbers of the empty sources that contribute an empty value, from 1
	Warnings []string // about files that may not mean what their records say

	misfit error // of a row that is wider than its header; see CheckNames
}

// HasCarriageReturn reports whether a value ends with one.
func (t *Table) HasCarriageReturn() bool {
	return slices.ContainsFunc(t.Records, func(r Record) bool {
		return slices.ContainsFunc(r, func(value string) bool { return strings.HasSuffix(value, "\r") })
	})
}

// Read reads and combines the sources. It calls open for each file, and for "-".
func (in Input) Read(open func(string) (io.ReadCloser, error)) (*Table, error) {
	in.Limit = cmp.Or(in.Limit, MaxRecords)
	t := &Table{}
	all := make([][]Record, len(in.Sources))
	for i, s := range in.Sources {
		r, err := s.open(in.Format.End, open)
		if err != nil {
			return nil, err
		}
		all[i], err = in.readSource(i, r, t)
		if err = errors.Join(err, r.Close()); err != nil {
			return nil, fmt.Errorf("reading the input source %s: %w", cmp.Or(s.File, ":::"), err)
		}
		if len(all[i]) == 0 {
			all[i], t.Padded = []Record{{""}}, append(t.Padded, i+1)
		}
	}
	var err error
	switch {
	case len(t.Padded) == len(all):
		t.Padded = nil
	case in.Link && len(t.Padded) > 0:
		err = fmt.Errorf("--link cannot pair input source %d with the others, because it is empty", t.Padded[0])
	case in.Link:
		t.Records = cycle(all)
	default:
		t.Records, err = in.product(all)
	}
	return t, err
}

// open returns the source's content. Values from the command line are read like a file, so a
// value that contains the terminator yields several records.
func (s Source) open(end byte, open func(string) (io.ReadCloser, error)) (io.ReadCloser, error) {
	if s.File != "" {
		return open(s.File)
	}
	var text bytes.Buffer
	for _, v := range s.Values {
		text.WriteString(v)
		text.WriteByte(end)
	}
	return io.NopCloser(&text), nil
}

// readSource reads source i and adds its column names to t.
func (in Input) readSource(i int, r io.Reader, t *Table) ([]Record, error) {
	format := in.Format
	if in.Sources[i].File == "" {
		format.Text = false
	}
	format.table = in.Header && format.isSpreadsheet()
	// A paired source may be longer than the limit, because the shortest source ends the pairing.
	nextIsLinked := i+1 < len(in.Sources) && in.Sources[i+1].Linked
	paired := !in.Link && (in.Sources[i].Linked || nextIsLinked)

	read := in.readLines
	if format.table {
		read = in.readTable
	}
	names, records, err := read(newScanner(r, format), paired)
	if err != nil {
		return nil, err
	}

	if format.table {
		misfit := checkWidths(names, records)
		t.misfit = cmp.Or(t.misfit, misfit)
		if misfit == nil {
			names = fitToHeader(names, records)
		}
	}
	if format.isSpreadsheet() {
		records = slices.DeleteFunc(records, func(r Record) bool { return filled(r) == 0 })
		if err := format.checkValues(append([]Record{names}, records...)); err != nil {
			return nil, err
		}
		if err := checkTotals(records); err != nil {
			return nil, err
		}
	}
	t.Names = append(t.Names, names...)
	return records, nil
}

// readTable reads a spreadsheet with a header.
func (in Input) readTable(s *scanner, paired bool) (names Record, records []Record, err error) {
	names, records, err = s.table(in.Limit + 1)
	if len(records) > in.Limit && !paired {
		return nil, nil, in.tooMany()
	}
	return names, records, err
}

// readLines reads a source in which each line is a record.
func (in Input) readLines(s *scanner, paired bool) (names Record, records []Record, err error) {
	format := s.format
	if in.Header {
		text, err := s.line()
		if err != nil && !errors.Is(err, io.EOF) {
			return nil, nil, err
		}
		names, err = format.split(text)
		if slices.ContainsFunc(names, isQuoted) || isQuoted(text) {
			format.quoted = true
			names, err = format.split(text)
		}
		if err != nil {
			return nil, nil, err
		}
	}
	l, err := s.all(in.Limit + 1)
	if err != nil {
		return nil, nil, err
	}
	if l.n > in.Limit && !paired {
		return nil, nil, in.tooMany()
	}
	records, err = format.records(l)
	return names, records, err
}

func (in Input) tooMany() error {
	return fmt.Errorf("the input has more than %d arguments or combinations; feed it in parts", in.Limit)
}

// product returns every combination of the sources' records, with the last source varying
// fastest. Linked sources are paired first, up to the end of the shortest.
func (in Input) product(records [][]Record) ([]Record, error) {
	var groups [][]Record
	for i, s := range in.Sources {
		if s.Linked {
			groups[len(groups)-1] = pair(groups[len(groups)-1], records[i])
		} else {
			groups = append(groups, records[i])
		}
	}
	total := int64(1)
	for _, g := range groups {
		total *= int64(len(g))
		if total > int64(in.Limit) {
			return nil, in.tooMany()
		}
	}
	all := groups[0]
	for _, g := range groups[1:] {
		next := make([]Record, 0, len(all)*len(g))
		for _, a := range all {
			for _, b := range g {
				next = append(next, slices.Concat(a, b))
			}
		}
		all = next
	}
	return all, nil
}

func pair(a, b []Record) []Record {
	out := make([]Record, min(len(a), len(b)))
	for i := range out {
		out[i] = slices.Concat(a[i], b[i])
	}
	return out
}

// cycle pairs all sources up to the end of the longest, repeating the shorter ones.
func cycle(records [][]Record) []Record {
	longest := 0
	for _, r := range records {
		longest = max(longest, len(r))
	}
	out := make([]Record, longest)
	for i := range out {
		for _, r := range records {
			out[i] = append(out[i], r[i%len(r)]...)
		}
	}
	return out
}
