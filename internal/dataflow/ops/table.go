package ops

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/meshnode/meshnode/internal/dataflow/record"
	"github.com/meshnode/meshnode/internal/dataflow/table"
)

// lineWriter writes lines through a buffer. The caller must call flush at the end.
type lineWriter struct {
	out io.Writer
	buf []byte
}

func (w *lineWriter) write(line []byte) error {
	if len(line) >= record.Max {
		return record.ErrTooLong
	}
	if w.buf = append(append(w.buf, line...), '\n'); len(w.buf) >= pieceSize {
		return w.flush()
	}
	return nil
}

func (w *lineWriter) flush() error {
	_, err := w.out.Write(w.buf)
	w.buf = w.buf[:0]
	return err
}

// eachRow calls do with each line of the task's only stream.
func (t Task) eachRow(do func(line []byte) error) error {
	in, err := t.only()
	if err != nil {
		return err
	}
	return splitLines(in, '\n', do)
}

// mapRows writes the line that convert appends for each input line, unless convert drops it.
func (t Task) mapRows(out io.Writer, convert func(dst, line []byte) (converted []byte, keep bool, err error)) error {
	w := &lineWriter{out: out}
	var buf []byte
	err := t.eachRow(func(line []byte) (err error) {
		var keep bool
		if buf, keep, err = convert(buf[:0], line); err != nil || !keep {
			return err
		}
		return w.write(buf)
	})
	if err != nil {
		return err
	}
	return w.flush()
}

// Where holds the arguments of table-where.
type Where struct {
	Width int `json:"width"`
	table.Filter
}

func (w *Where) check() error { return w.Prepare(w.Width) }

func (w *Where) run(t Task, out, _ io.Writer) error {
	return t.mapRows(out, func(dst, line []byte) ([]byte, bool, error) {
		keep, err := w.Keep(line)
		return append(dst, line...), keep, err
	})
}

// Select holds the arguments of table-select.
type Select struct {
	Width  int   `json:"width"`
	Fields []int `json:"fields"`
}

func (s *Select) check() error { return table.CheckFields(s.Width, s.Fields...) }

func (s *Select) run(t Task, out, _ io.Writer) error {
	var row table.Row
	return t.mapRows(out, func(dst, line []byte) ([]byte, bool, error) {
		if err := row.Split(line, s.Width); err != nil {
			return dst, false, err
		}
		return row.Append(dst, s.Fields), true, nil
	})
}

// RowKeys holds the arguments of table-keys.
type RowKeys struct {
	Width int             `json:"width"`
	By    []table.SortKey `json:"by"`

	order *table.Order
	doubts
}

func (k *RowKeys) check() (err error) {
	for _, key := range k.By {
		if key.Untyped != "" {
			k.watch(key.Untyped, key.Field)
		}
	}
	k.order, err = table.NewOrder(k.By, k.Width)
	return err
}

func (k *RowKeys) run(t Task, out, log io.Writer) error {
	w := record.NewWriter(record.Pairs, out)
	var row table.Row
	var key []byte
	err := t.eachRow(func(line []byte) error {
		if err := row.Split(line, k.Width); err != nil {
			return err
		}
		k.see(row)
		key = k.order.AppendKey(key[:0], row)
		return w.Write(record.Record{Key: key, Value: line})
	})
	if err != nil {
		return err
	}
	return errors.Join(w.Flush(), k.report(log))
}

// WriteCSV holds the arguments of table-write.
type WriteCSV struct {
	Names RawStrings `json:"names"`
	Comma string     `json:"comma,omitempty"`
	Null  RawString  `json:"null,omitempty"` // replaces null
}

func (c *WriteCSV) check() error {
	if c.Comma = cmp.Or(c.Comma, ","); strings.ContainsAny(c.Comma, "\"\r\n") {
		return fmt.Errorf("comma is %q: it must not be a quote or newline", c.Comma)
	}
	if len(c.Names) == 0 {
		return errors.New("names is required")
	}
	return nil
}

func (c *WriteCSV) run(t Task, out, _ io.Writer) error {
	var row table.Row
	if t.Index == 0 {
		for _, name := range c.Names {
			row = append(row, table.AppendEscaped(nil, []byte(name)))
		}
		if _, err := out.Write(row.AppendCSV(nil, c.Comma)); err != nil {
			return err
		}
	}
	null := table.AppendEscaped(nil, []byte(c.Null))
	return t.mapRows(out, func(dst, line []byte) ([]byte, bool, error) {
		if err := row.Split(line, len(c.Names)); err != nil {
			return dst, false, err
		}
		for i := range row {
			if len(row[i]) == 0 {
				row[i] = null
			}
		}
		dst = row.AppendCSV(dst, c.Comma)
		return dst[:len(dst)-1], true, nil
	})
}
