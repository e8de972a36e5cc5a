package ops

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// RowForm holds the options of join(1) that control the output.
type RowForm struct {
	Only   bool      `json:"only,omitempty"`   // omit matched rows
	Empty  RawString `json:"empty,omitempty"`  // replaces an empty or missing field
	Form   string    `json:"form,omitempty"`   // the output fields, such as 0,1.2,2.3; empty for all
	Fields []int     `json:"fields,omitempty"` // the join field of each stream
	// Separator must match the argument of joinkeys.
	Separator RawString `json:"separator,omitempty"`
	JoinMode

	columns []column
}

// column is an output field. Side is 1 or 2, or 0 for the join field.
type column struct{ side, field int }

// maxColumns bounds the fields of a row.
const maxColumns = 1000

func (f *RowForm) plain() bool { return f.Form == "" && f.Empty == "" && f.JoinMode == JoinMode{} }

func (f *RowForm) check() error {
	if strings.Contains(string(f.Empty), "\n") {
		return errors.New("empty must not contain a newline")
	}
	if len(f.Separator) > 1 {
		return errors.New("separator must be one byte, or empty for blanks")
	}
	if f.Form == "" {
		return nil
	}
	if len(f.Fields) != 2 || f.Fields[0] < 1 || f.Fields[1] < 1 {
		return errors.New("form requires fields, the join field of each stream")
	}
	var err error
	f.columns, err = parseRowForm(f.Form)
	return err
}

// CheckRowForm returns an error if form is not a valid list of output fields.
func CheckRowForm(form string) error {
	_, err := parseRowForm(form)
	return err
}

// parseRowForm parses the -o list of join(1): 0 for the join field, and 1.N or 2.N for field N of a
// file, separated by commas or blanks.
func parseRowForm(form string) ([]column, error) {
	var out []column
	for _, text := range strings.FieldsFunc(form, func(r rune) bool { return r == ',' || r == ' ' || r == '\t' }) {
		if text == "0" {
			out = append(out, column{})
			continue
		}
		side, number, _ := strings.Cut(text, ".")
		n, err := strconv.Atoi(number)
		validSide := side == "1" || side == "2"
		validField := err == nil && n >= 1
		if !validSide || !validField {
			return nil, fmt.Errorf("invalid field %q: use 0 for the join field, or FILE.FIELD such as 1.2", text)
		}
		out = append(out, column{int(side[0] - '0'), n})
	}
	if len(out) == 0 || len(out) > maxColumns {
		return nil, fmt.Errorf("a row must have 1 to %d fields, not %d", maxColumns, len(out))
	}
	return out, nil
}

// row is an output row: the key, and the joinkeys value of each side that is present.
type row struct {
	key     []byte
	fields  [2][]byte // the join field as each side spells it
	values  [2][]byte
	present [2]bool
}

// write writes one output row.
func (f *RowForm) write(out *output, r row) error {
	r.fields = [2][]byte{r.key, r.key}
	for i := 1; f.fieldInValue() && i >= 0; i-- { // the first file's spelling takes precedence
		if !r.present[i] {
			continue
		}
		n, size := binary.Uvarint(r.values[i])
		if size <= 0 || n > uint64(len(r.values[i])-size) {
			return errors.New("the input was not written by joinkeys with the same options")
		}
		r.fields[i], r.values[i] = r.values[i][size:][:n], r.values[i][size:][n:]
		r.key = r.fields[i]
	}
	between := outputSeparator(f.Separator)
	put := func(field []byte) {
		if len(field) == 0 {
			out.buf = append(out.buf, f.Empty...)
		}
		out.buf = append(append(out.buf, field...), between)
	}
	if f.Form == "" {
		put(r.key)
		for i, value := range r.values {
			for rest := value; r.present[i] && len(rest) > 0; {
				var field []byte
				field, rest = nextField(rest, between)
				put(field)
			}
		}
	}
	for _, c := range f.columns {
		put(f.field(&r, c, between))
	}
	out.buf[len(out.buf)-1] = terminator(f.Zero) // instead of the last separator
	return out.drain()
}

// addHeader records the header of one input. An input with several files has several headers,
// which must be equal.
func (r *row) addHeader(side int, value []byte) error {
	if r.present[side] && !bytes.Equal(r.values[side], value) {
		return fmt.Errorf("the files of input %d have different headers: to match columns by name, use a job file with format: csv", side+1)
	}
	r.values[side] = bytes.Clone(value)
	r.present[side] = true
	return nil
}

// writeHeader writes the joined headers, unless both inputs are empty.
func (f *RowForm) writeHeader(out *output, r row) error {
	if !r.present[0] && !r.present[1] {
		return nil
	}
	return f.write(out, r)
}

// field returns one output field, or nil if it is missing.
func (f *RowForm) field(r *row, c column, between byte) []byte {
	switch {
	case c.side == 0:
		return r.key
	case !r.present[c.side-1]:
		return nil
	case c.field == f.Fields[c.side-1]:
		return r.fields[c.side-1]
	case c.field > f.Fields[c.side-1]:
		c.field-- // the value omits the join field
	}
	var field []byte
	rest := r.values[c.side-1]
	for range c.field {
		if len(rest) == 0 {
			return nil
		}
		field, rest = nextField(rest, between)
	}
	return field
}

// nextField splits the first field off a value, in which a separator precedes each field.
func nextField(value []byte, between byte) (field, rest []byte) {
	value = value[1:]
	if i := bytes.IndexByte(value, between); i >= 0 {
		return value[:i], value[i:]
	}
	return value, nil
}
