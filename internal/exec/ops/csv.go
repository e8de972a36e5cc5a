package ops

import (
	"bufio"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"unicode/utf8"

	"github.com/meshnode/meshnode/internal/exec/record"
)

type csvRows struct {
	Header  header   `json:"header"`
	Columns []string `json:"columns"`
	Comma   string   `json:"comma"`
	To      string   `json:"to"`
	Escape  bool     `json:"escape"`
	Lossy   bool     `json:"lossy"`
}

// header says how columns are named: by the first row, by names, or by number.
type header struct {
	first bool
	names []string
}

// UnmarshalJSON reads true, false, or a list of names.
func (h *header) UnmarshalJSON(text []byte) error {
	if err := json.Unmarshal(text, &h.first); err == nil {
		return nil
	}
	if err := json.Unmarshal(text, &h.names); err != nil || len(h.names) == 0 {
		return errors.New("header is true, false, or a list of the columns' names")
	}
	return nil
}

func (c *csvRows) check() error {
	switch c.To {
	case "":
		c.To = "json"
	case "json", "tsv":
	default:
		return fmt.Errorf("to is %q: it is json or tsv", c.To)
	}
	if c.Comma == "" {
		c.Comma = ","
	}
	comma, size := utf8.DecodeRuneInString(c.Comma)
	if size != len(c.Comma) || comma == utf8.RuneError || comma == '"' || comma == '\r' || comma == '\n' {
		return fmt.Errorf("comma is %q: it is one character, and no quote or newline", c.Comma)
	}
	if c.Escape && c.To == "json" {
		return errors.New("escape is of tsv: JSON escapes what it must")
	}
	if c.Lossy && c.To == "tsv" {
		return errors.New("lossy is of json: a field of tsv has any bytes")
	}
	if c.Header.names != nil {
		_, err := c.choose(c.Header.names)
		return err
	}
	return nil
}

// choose is which fields of a row are wanted, in order, where the columns have
// these names.
func (c *csvRows) choose(names []string) ([]int, error) {
	at := map[string]int{}
	for i, name := range names {
		if _, twice := at[name]; twice {
			return nil, fmt.Errorf("two columns have the name %q", name)
		}
		at[name] = i
	}
	var chosen []int
	for _, name := range c.Columns {
		i, ok := at[name]
		if !ok {
			return nil, fmt.Errorf("there is no column %q among %.200q", name, names)
		}
		chosen = append(chosen, i)
	}
	if c.Columns == nil {
		for i := range names {
			chosen = append(chosen, i)
		}
	}
	return chosen, nil
}

func (c *csvRows) run(t Task, out, log io.Writer) error {
	r, err := t.only()
	if err != nil {
		return err
	}
	names, err := c.names(t)
	if err != nil {
		return err
	}
	rows := c.reader(r)
	w := &csvWriter{csvRows: c, out: out}
	if names != nil {
		if err := w.begin(names); err != nil {
			return err
		}
	}
	skipped := 0
	for {
		row, err := rows.next()
		if err == io.EOF { // csv never wraps it
			break
		}
		switch {
		case err != nil:
			return err
		case c.Header.first && names == nil:
			names = slices.Clone(row)
			err = w.begin(names)
			skipped++
		case names != nil && slices.Equal(row, names):
			skipped++
		default:
			err = w.row(row)
		}
		if err != nil {
			line, _ := rows.FieldPos(0)
			return fmt.Errorf("line %d: %w", line, err)
		}
	}
	if _, err := out.Write(w.buf); err != nil {
		return err
	}
	if skipped > 0 {
		_, err = fmt.Fprintf(log, "skipped %d rows that are the header\n", skipped)
	}
	return err
}

// names are those of the columns, as far as they are known before the first row.
func (c *csvRows) names(t Task) ([]string, error) {
	if !c.Header.first {
		return c.Header.names, nil
	}
	if len(t.Beside) == 0 {
		if t.Tasks > 1 {
			return nil, errors.New("header is true, and only one of the stage's tasks has the first row: give the list of names, or the first row as what stands beside")
		}
		return nil, nil
	}
	r, err := t.Beside[0]()
	if err != nil {
		return nil, fmt.Errorf("opening what stands beside: %w", err)
	}
	names, err := c.reader(r).next()
	if err == io.EOF {
		err = errors.New("it is empty, and should begin with the row of names")
	}
	if err = errors.Join(err, r.Close()); err != nil {
		return nil, fmt.Errorf("what stands beside: %w", err)
	}
	return slices.Clone(names), nil
}

// reader reads rows. A byte order mark before the first is no part of it.
func (c *csvRows) reader(r io.Reader) *rowReader {
	bound := &rowBound{r: r}
	from := bufio.NewReaderSize(bound, pieceSize)
	rows := csv.NewReader(from)
	rows.Comma, _ = utf8.DecodeRuneInString(c.Comma)
	rows.FieldsPerRecord = -1 // csvWriter says it with the names
	rows.ReuseRecord = true
	return &rowReader{Reader: rows, from: from, bound: bound}
}

const byteOrderMark = "\ufeff"

type rowReader struct {
	*csv.Reader
	from  *bufio.Reader
	bound *rowBound
	begun bool
}

func (r *rowReader) next() ([]string, error) {
	if !r.begun {
		r.begun = true
		begin, err := r.from.Peek(len(byteOrderMark))
		if err == nil && string(begin) == byteOrderMark {
			_, err = r.from.Discard(len(byteOrderMark))
		}
		if err != nil && err != io.EOF {
			return nil, err
		}
	}
	r.bound.n = 0
	return r.Read()
}

// rowBound bounds what is read for one row: a quote that is never closed would
// take all that follows into memory.
type rowBound struct {
	r io.Reader
	n int
}

func (b *rowBound) Read(p []byte) (int, error) {
	if b.n > record.Max {
		return 0, fmt.Errorf("a row is longer than %d MiB: is a quote never closed, or closed in another split?", record.Max>>20)
	}
	n, err := b.r.Read(p)
	b.n += n
	return n, err
}

// csvWriter writes rows as objects or lines of fields.
type csvWriter struct {
	*csvRows
	out     io.Writer
	columns int      // how many a row has, or 0 where it may have any number
	chosen  []int    // of them
	quoted  [][]byte // their names in JSON
	buf     []byte
}

// begin takes the names of the columns.
func (w *csvWriter) begin(names []string) (err error) {
	w.columns = len(names)
	if w.chosen, err = w.choose(names); err != nil {
		return err
	}
	w.quoted = nil
	if w.To != "json" {
		return nil
	}
	for _, i := range w.chosen {
		name, err := appendJSON(nil, []byte(names[i]), w.Lossy)
		if err != nil {
			return err
		}
		w.quoted = append(w.quoted, append(name, ':'))
	}
	return nil
}

func (w *csvWriter) row(row []string) error {
	if w.columns != len(row) {
		if w.Header.first || w.Header.names != nil {
			return fmt.Errorf("the row has %d fields, and the header %d", len(row), w.columns)
		}
		if err := w.begin(numbers(len(row))); err != nil {
			return err
		}
	}
	from := len(w.buf)
	var err error
	if w.To == "json" {
		err = w.object(row)
	} else {
		err = w.fields(row)
	}
	w.buf = append(w.buf, '\n')
	switch {
	case err != nil:
		return err
	case len(w.buf)-from > record.Max:
		return record.ErrTooLong
	case len(w.buf) < pieceSize:
		return nil
	}
	_, err = w.out.Write(w.buf)
	w.buf = w.buf[:0]
	return err
}

// numbers name columns that have no names.
func numbers(n int) []string {
	names := make([]string, n)
	for i := range names {
		names[i] = strconv.Itoa(i + 1)
	}
	return names
}

func (w *csvWriter) object(row []string) (err error) {
	w.buf = append(w.buf, '{')
	for n, i := range w.chosen {
		if n > 0 {
			w.buf = append(w.buf, ',')
		}
		w.buf = append(w.buf, w.quoted[n]...)
		if w.buf, err = appendJSON(w.buf, []byte(row[i]), w.Lossy); err != nil {
			return fmt.Errorf("field %d: %w", i+1, err)
		}
	}
	w.buf = append(w.buf, '}')
	return nil
}

func (w *csvWriter) fields(row []string) (err error) {
	for n, i := range w.chosen {
		if n > 0 {
			w.buf = append(w.buf, '\t')
		}
		if w.buf, err = appendField(w.buf, []byte(row[i]), w.Escape); err != nil {
			return fmt.Errorf("field %d: %w", i+1, err)
		}
	}
	return nil
}
