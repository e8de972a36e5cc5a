package ops

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/meshnode/meshnode/internal/core/task/record"
)

// JoinKeys converts a line to a pair. The key is the join field. The value holds the other fields,
// each preceded by the separator, so an output row is a key followed by such values.
//
// With IgnoreCase or Header the key differs from the join field, so the value starts with that
// field and its length. With Header, the first line of each file gets the empty key, and all other
// keys get a prefix, which makes headers sort first.
type JoinKeys struct {
	Field     int       `json:"field"`
	Separator RawString `json:"separator"`
	// OnlyHeader drops all lines except the headers.
	OnlyHeader bool `json:"only_header,omitempty"`
	JoinMode

	fields [][]byte
	pair   record.Record
}

// JoinMode holds the options of join(1) on which all operations of one join must agree.
type JoinMode struct {
	IgnoreCase bool `json:"ignore_case,omitempty"` // -i
	Header     bool `json:"header,omitempty"`      // --header
	Zero       bool `json:"zero,omitempty"`        // -z
}

// fieldInValue reports whether values start with the join field.
func (m JoinMode) fieldInValue() bool { return m.IgnoreCase || m.Header }

// outputSeparator returns the byte between the fields of an output row.
func outputSeparator(separator RawString) byte {
	if separator == "" {
		return ' '
	}
	return separator[0]
}

func (j *JoinKeys) check() error {
	if j.Field < 1 {
		return fmt.Errorf("field is %d: fields are counted from 1", j.Field)
	}
	if len(j.Separator) > 1 {
		return errors.New("separator must be one byte, or empty for blanks")
	}
	return nil
}

func (j *JoinKeys) run(t Task, out *output, log io.Writer) error {
	files, err := t.files()
	if err != nil {
		return err
	}
	var quotes quoteDetector
	quotes.watch(outputSeparator(j.Separator))
	for _, f := range files {
		beginsFile := f.Offset == 0 && (t.Files != nil || t.Index == 0)
		header := j.Header && beginsFile
		r := f.Open()
		err := splitLines(r, terminator(j.Zero), func(line []byte) error {
			if j.OnlyHeader && !header {
				return errEnough
			}
			quotes.scan(line)
			j.convert(line, header)
			header = false
			return out.record(record.Pairs, j.pair)
		})
		if err := errors.Join(f.name(err), r.Close()); err != nil {
			return err
		}
	}
	return quotes.report(log)
}

// convert stores the pair for line in j.pair.
func (j *JoinKeys) convert(line []byte, header bool) {
	separator := outputSeparator(j.Separator)
	if j.Separator == "" {
		j.fields = splitAtBlanks(j.fields[:0], line)
	} else {
		j.fields = splitAtByte(j.fields[:0], line, separator)
	}
	var field []byte
	if j.Field <= len(j.fields) {
		field = j.fields[j.Field-1]
	}
	key, value := j.pair.Key[:0], j.pair.Value[:0]
	if j.fieldInValue() {
		value = append(binary.AppendUvarint(value, uint64(len(field))), field...)
	}
	for i, f := range j.fields {
		if i != j.Field-1 {
			value = append(append(value, separator), f...)
		}
	}
	if j.Header && !header {
		key = append(key, 1)
	}
	if !header {
		key = append(key, field...)
	}
	for i := 0; j.IgnoreCase && i < len(key); i++ {
		if 'a' <= key[i] && key[i] <= 'z' {
			key[i] -= 'a' - 'A'
		}
	}
	j.pair = record.Record{Key: key, Value: value}
}

// splitAtByte appends the fields of line, split at separator. An empty line has no fields.
func splitAtByte(fields [][]byte, line []byte, separator byte) [][]byte {
	for len(line) > 0 {
		i := bytes.IndexByte(line, separator)
		if i < 0 || separator == '\n' { // in join(1), that separator selects the whole line
			return append(fields, line)
		}
		fields, line = append(fields, line[:i]), line[i+1:]
		if len(line) == 0 {
			return append(fields, line) // the empty field after a trailing separator
		}
	}
	return fields
}

// splitAtBlanks appends the fields of line, split at blanks. As in join(1), leading blanks are ignored
// and trailing blanks add an empty field.
func splitAtBlanks(fields [][]byte, line []byte) [][]byte {
	const blanks = " \t\n" // a NUL-terminated line can contain newlines
	line = bytes.TrimLeft(line, blanks)
	for len(line) > 0 {
		i := bytes.IndexAny(line, blanks)
		if i < 0 {
			return append(fields, line)
		}
		fields, line = append(fields, line[:i]), bytes.TrimLeft(line[i:], blanks)
		if len(line) == 0 {
			return append(fields, line)
		}
	}
	return fields
}
