package parallel

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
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
			return nil, nil, fmt.Errorf("%s links to the input source before it, and there is none", rest[0])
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

// Cut says how what is read of a source becomes records.
type Cut struct {
	End       byte           // of a record; a newline
	Columns   *regexp.Regexp // between the columns of a record, if it has some
	SkipEmpty bool           // records
}

// Record is what one source gives to one command: its columns, or its value.
type Record []string

// Records reads the records of a source; open opens files, and "-".
func (s *Source) Records(how Cut, open func(string) (io.ReadCloser, error)) ([]Record, error) {
	if s.File == "" {
		records := []Record{}
		for _, v := range s.Values {
			records = how.append(records, v)
		}
		return records, nil
	}
	f, err := open(s.File)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	records, err := how.read(f)
	if err != nil {
		return nil, fmt.Errorf("reading the input source %s: %w", s.File, err)
	}
	return records, nil
}

func (c Cut) append(records []Record, value string) []Record {
	if value == "" && c.SkipEmpty {
		return records
	}
	if c.Columns == nil {
		return append(records, Record{value})
	}
	return append(records, c.Columns.Split(value, -1))
}

// MaxValue bounds one value: a command with it has to fit into an argument.
const MaxValue = 128 << 10

func (c Cut) read(r io.Reader) ([]Record, error) {
	in := bufio.NewReader(r)
	records := []Record{}
	for {
		value, err := in.ReadString(c.End)
		if err != nil && !errors.Is(err, io.EOF) {
			return nil, err
		}
		ended := err != nil
		if ended && value == "" {
			return records, nil
		}
		if !ended {
			value = value[:len(value)-1]
		}
		if len(value) > MaxValue {
			return nil, fmt.Errorf("record %d has %d bytes, at most %d fit into a command; with --pipe records go to standard input", len(records)+1, len(value), MaxValue)
		}
		if records = c.append(records, value); ended || len(records) > MaxRecords {
			return records, nil
		}
	}
}

// MaxRecords bounds the records of one run.
const MaxRecords = 1 << 24

var errTooMany = fmt.Errorf("the input sources make more than %d combinations; feed them in parts", MaxRecords)

// Combine makes one record of each combination of the sources' records: all of
// them, the last source varying first, or linked sources side by side. Linked
// sources end with the shortest of them; with linkAll all sources are linked, and
// the shorter ones begin again.
func Combine(sources []Source, records [][]Record, linkAll bool) ([]Record, error) {
	if linkAll {
		return wrapped(records)
	}
	all := []Record{{}}
	for i := 0; i < len(sources); {
		group := records[i]
		for i++; i < len(sources) && sources[i].Linked; i++ {
			group = zipped(group, records[i])
		}
		if len(all)*len(group) > MaxRecords {
			return nil, errTooMany
		}
		product := make([]Record, 0, len(all)*len(group))
		for _, a := range all {
			for _, b := range group {
				product = append(product, slices.Concat(a, b))
			}
		}
		all = product
	}
	return all, nil
}

func zipped(a, b []Record) []Record {
	out := make([]Record, min(len(a), len(b)))
	for i := range out {
		out[i] = slices.Concat(a[i], b[i])
	}
	return out
}

func wrapped(records [][]Record) ([]Record, error) {
	longest := 0
	for _, r := range records {
		if len(r) == 0 {
			return nil, nil
		}
		longest = max(longest, len(r))
	}
	if longest > MaxRecords {
		return nil, errTooMany
	}
	out := make([]Record, longest)
	for i := range out {
		for _, r := range records {
			out[i] = append(out[i], r[i%len(r)]...)
		}
	}
	return out, nil
}

// Jobs deals records out to jobs: at most so many to each. With none at all, each
// job takes a record and gets nothing of it.
func Jobs(records []Record, each int) []Job {
	var out []Job
	if each == 0 {
		for i := range records {
			out = append(out, Job{Seq: i + 1})
		}
		return out
	}
	for group := range slices.Chunk(records, each) {
		out = append(out, Job{Seq: len(out) + 1, Args: slices.Concat(group...)})
	}
	return out
}
