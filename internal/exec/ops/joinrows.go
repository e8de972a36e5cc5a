package ops

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// rowForm is how join writes rows of what joinkeys gives, beyond what join(1) does without
// options.
type rowForm struct {
	Only   bool   `json:"only,omitempty"`   // no rows of keys that both streams have
	Empty  string `json:"empty,omitempty"`  // what stands for an empty or missing field
	Form   string `json:"form,omitempty"`   // the fields of a row, like 0,1.2,2.3, in place of all
	Fields []int  `json:"fields,omitempty"` // of each stream, that was joined by
	// Separator is that of joinkeys.
	Separator string `json:"separator,omitempty"`

	columns []column
}

// column is a field of a row: of a side, 1 or 2, or with side 0 the key.
type column struct{ side, field int }

// maxColumns bounds the fields of a row.
const maxColumns = 1000

func (f *rowForm) plain() bool { return f.Form == "" && f.Empty == "" }

func (f *rowForm) check() error {
	if strings.Contains(f.Empty, "\n") {
		return errors.New("empty has a newline, which would end the line")
	}
	if len(f.Separator) > 1 {
		return errors.New("separator is one byte, or nothing for blanks")
	}
	if f.Form == "" {
		return nil
	}
	if len(f.Fields) != 2 || f.Fields[0] < 1 || f.Fields[1] < 1 {
		return errors.New("form needs fields, the two that were joined by")
	}
	var err error
	f.columns, err = parseRowForm(f.Form)
	return err
}

// CheckRowForm fails unless form names the fields of a row.
func CheckRowForm(form string) error {
	_, err := parseRowForm(form)
	return err
}

// parseRowForm reads the fields of a row as join(1) takes them: 0 for the one that is joined by,
// 1.N and 2.N for the Nth of a file, with commas or blanks between.
func parseRowForm(form string) ([]column, error) {
	var out []column
	for _, text := range strings.FieldsFunc(form, func(r rune) bool { return r == ',' || r == ' ' || r == '\t' }) {
		if text == "0" {
			out = append(out, column{})
			continue
		}
		side, number, _ := strings.Cut(text, ".")
		n, err := strconv.Atoi(number)
		if side != "1" && side != "2" || err != nil || n < 1 {
			return nil, fmt.Errorf("%q is no field of a row: it is 0 for the one that is joined by, or like 1.2 for the second of the first file", text)
		}
		out = append(out, column{int(side[0] - '0'), n})
	}
	if len(out) == 0 || len(out) > maxColumns {
		return nil, fmt.Errorf("a row has 1 to %d fields, not %d", maxColumns, len(out))
	}
	return out, nil
}

// row is one that is written: the key, and what joinkeys gave beside it of each line that is
// there.
type row struct {
	key    []byte
	values [2][]byte
	there  [2]bool
}

func (f *rowForm) write(w *bufio.Writer, r *row) error {
	between := byte(' ')
	if f.Separator != "" {
		between = f.Separator[0]
	}
	var err error
	first := true
	put := func(field []byte) {
		if !first {
			err = errors.Join(err, w.WriteByte(between))
		}
		first = false
		_, e := w.Write(field)
		if len(field) == 0 {
			_, e = w.WriteString(f.Empty)
		}
		err = errors.Join(err, e)
	}
	if f.Form == "" {
		put(r.key)
		for i, value := range r.values {
			for rest := value; r.there[i] && len(rest) > 0; {
				var field []byte
				field, rest = nextField(rest, between)
				put(field)
			}
		}
	}
	for _, c := range f.columns {
		put(f.field(r, c, between))
	}
	return errors.Join(err, w.WriteByte('\n'))
}

// field is one of a row; nothing where there is none.
func (f *rowForm) field(r *row, c column, between byte) []byte {
	switch {
	case c.side == 0:
		return r.key
	case !r.there[c.side-1]:
		return nil
	case c.field == f.Fields[c.side-1]:
		return r.key
	case c.field > f.Fields[c.side-1]:
		c.field-- // the key is not among them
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

// nextField takes the first field of a value, which has a separator before each.
func nextField(value []byte, between byte) (field, rest []byte) {
	value = value[1:]
	if i := bytes.IndexByte(value, between); i >= 0 {
		return value[:i], value[i:]
	}
	return value, nil
}
