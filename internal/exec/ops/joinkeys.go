package ops

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/meshnode/meshnode/internal/exec/record"
)

// joinkeys makes of a line a pair of what join(1) joins by and of its other fields, each
// with the separator before it: a row of its output is a key and such values, one behind
// the other.
type joinkeys struct {
	Field     int    `json:"field"`
	Separator string `json:"separator"`
}

func (j *joinkeys) check() error {
	if j.Field < 1 {
		return fmt.Errorf("field is %d: they are counted from 1", j.Field)
	}
	if len(j.Separator) > 1 {
		return errors.New("separator is one byte, or nothing for blanks")
	}
	return nil
}

func (j *joinkeys) run(t Task, out, _ io.Writer) error {
	in, err := t.source(format(record.Lines))
	if err != nil {
		return err
	}
	w := record.NewWriter(record.Pairs, out)
	var line, rest []byte
	var fields [][]byte
	for l, err := range in.all() {
		if err != nil {
			return err
		}
		line = joinLine(line[:0], l)
		var key []byte
		between := byte(' ')
		if j.Separator == "" {
			fields = byBlanks(fields[:0], line)
		} else {
			between = j.Separator[0]
			fields = byByte(fields[:0], line, between)
		}
		rest = rest[:0]
		for i, f := range fields {
			if i == j.Field-1 {
				key = f
			} else {
				rest = append(append(rest, between), f...)
			}
		}
		if err := w.Write(record.Record{Key: key, Value: rest}); err != nil {
			return in.fail(err)
		}
	}
	return w.Flush()
}

// byByte appends the fields of line between separators. An empty line has none.
func byByte(fields [][]byte, line []byte, separator byte) [][]byte {
	for len(line) > 0 {
		i := bytes.IndexByte(line, separator)
		if i < 0 {
			return append(fields, line)
		}
		fields, line = append(fields, line[:i]), line[i+1:]
		if len(line) == 0 {
			return append(fields, line) // what follows the last separator
		}
	}
	return fields
}

// byBlanks appends the fields of line between blanks. Those before the first field do not
// count; behind those at the end join(1) sees one more field, which is empty.
func byBlanks(fields [][]byte, line []byte) [][]byte {
	const blanks = " \t"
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
