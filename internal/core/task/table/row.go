// Package table implements the operations on rows with named columns: filtering, ordering,
// aggregation and conversion to CSV.
//
// A row is a line of tab-separated fields, so programs and all other operations can read it. A
// field uses the escapes \t, \n, \r and \\. An empty field is null, as in CSV, and \e is the empty
// string. Rows hold no names: [Schema] resolves names to positions when a job is built.
//
// The package does no I/O and starts no goroutines. Its types must be used by one goroutine at a
// time.
package table

import (
	"bytes"
	"fmt"
	"slices"
)

// EmptyString is the field for a string that is empty but not null.
const EmptyString = `\e`

// AppendEscaped appends text as a field. Empty text becomes null.
func AppendEscaped(dst, text []byte) []byte {
	start := 0
	for i, c := range text {
		if c > '\r' && c != '\\' {
			continue
		}
		if at := bytes.IndexByte([]byte("\t\n\r\\"), c); at >= 0 {
			dst, start = append(append(dst, text[start:i]...), '\\', `tnr\`[at]), i+1
		}
	}
	return append(dst, text[start:]...)
}

// Unescape returns the text of a field. It uses *buf if the field has escapes. A backslash that
// begins no escape stands for itself, because a program may have written it.
func Unescape(buf *[]byte, field []byte) []byte {
	if bytes.IndexByte(field, '\\') < 0 {
		return field
	}
	if string(field) == EmptyString {
		return nil
	}
	text := (*buf)[:0]
	for i := 0; i < len(field); i++ {
		c := field[i]
		if c == '\\' && i+1 < len(field) {
			if at := bytes.IndexByte([]byte(`tnr\`), field[i+1]); at >= 0 {
				c, i = "\t\n\r\\"[at], i+1
			}
		}
		text = append(text, c)
	}
	*buf = text
	return text
}

// longLine is the length from which the fields of a line are counted before they take memory.
const longLine = 64 << 10

// Row holds the fields of one line. They alias that line.
type Row [][]byte

// Split replaces r with the fields of line, of which there must be width.
func (r *Row) Split(line []byte, width int) error {
	fields := 0
	if len(line) > longLine {
		fields = bytes.Count(line, []byte("\t")) + 1
	}
	if fields <= max(1, width) {
		r.split(line, '\t')
		fields = len(*r)
	}
	if fields != max(1, width) {
		return fmt.Errorf("the row %.60q has %d fields, but its table has %d columns: a filter must not change the lines that it keeps", line, fields, width)
	}
	return nil
}

func (r *Row) split(line []byte, separator byte) {
	fields, start := (*r)[:0], 0
	for i, c := range line { // faster than a call of bytes.IndexByte for each short field
		if c == separator {
			fields, start = append(fields, line[start:i]), i+1
		}
	}
	*r = append(fields, line[start:])
}

// Append appends the chosen fields, separated by tabs.
func (r Row) Append(dst []byte, chosen []int) []byte { return r.join(dst, chosen, '\t') }

func (r Row) join(dst []byte, chosen []int, separator byte) []byte {
	for n, i := range chosen {
		if n > 0 {
			dst = append(dst, separator)
		}
		dst = append(dst, r[i]...)
	}
	return dst
}

// packed separates fields that travel as one, such as the columns of a key. No field contains it.
const packed = '\r'

// CheckFields returns an error unless all positions exist in a row of the given width.
func CheckFields(width int, fields ...int) error {
	if width < 0 || width > MaxColumns {
		return fmt.Errorf("a table has %d columns, but the limit is %d", width, MaxColumns)
	}
	if i := slices.IndexFunc(fields, func(f int) bool { return f < 0 || f >= width }); i >= 0 {
		return fmt.Errorf("a row of %d fields has no field %d; they are counted from 0", width, fields[i])
	}
	return nil
}

// AppendCSV appends the row as a line of CSV (RFC 4180). The empty string is quoted, and null is
// not, unless it begins a row of blank fields, which a reader would skip.
func (r Row) AppendCSV(dst []byte, comma string) []byte {
	var buf []byte
	blank := !slices.ContainsFunc(r, func(field []byte) bool { return len(bytes.Trim(Unescape(&buf, field), " \t")) > 0 })
	for i, field := range r {
		if i > 0 {
			dst = append(dst, comma...)
		}
		text := Unescape(&buf, field)
		beginsBlankRow := i == 0 && blank
		if !needsQuotes(text, comma) && string(field) != EmptyString && !beginsBlankRow {
			dst = append(dst, text...)
			continue
		}
		dst = append(dst, '"')
		for _, c := range text {
			dst = append(dst, c)
			if c == '"' {
				dst = append(dst, c)
			}
		}
		dst = append(dst, '"')
	}
	return append(dst, '\n')
}

func needsQuotes(text []byte, comma string) bool {
	for i, c := range text {
		if c == '"' || c == '\n' || c == '\r' {
			return true
		}
		if c == comma[0] && bytes.HasPrefix(text[i:], []byte(comma)) {
			return true
		}
	}
	return bytes.HasPrefix(text, []byte("\ufeff")) // a reader would drop it as a byte-order mark
}
