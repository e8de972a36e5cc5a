package ops

import (
	"errors"
	"fmt"
	"io"
	"strconv"

	"github.com/meshnode/meshnode/internal/dataflow/record"
)

type cat struct{}

func (*cat) check() error { return nil }

func (*cat) run(t Task, out, _ io.Writer) error {
	for _, r := range t.Streams {
		// Hide ReadFrom and WriteTo, so that every chunk checks the context.
		if _, err := io.CopyBuffer(struct{ io.Writer }{out}, struct{ io.Reader }{r}, make([]byte, 256<<10)); err != nil {
			return err
		}
	}
	return nil
}

type head struct {
	N      int64  `json:"n"`
	Format format `json:"format"`
}

func (h *head) check() error {
	if h.N < 1 {
		return fmt.Errorf("n is %d: it must be at least 1", h.N)
	}
	return nil
}

func (h *head) run(t Task, out, _ io.Writer) error {
	return filter(t, h.Format, out, func(n int64, _ record.Record) (keep, more bool, err error) { return true, n < h.N, nil })
}

// filter writes the records that keep selects, until keep reports that no more are wanted. Records
// are numbered from 1.
func filter(t Task, f format, out io.Writer, keep func(n int64, r record.Record) (keep, more bool, err error)) error {
	in, err := t.source(f)
	if err != nil {
		return err
	}
	w := record.NewWriter(record.Format(f), out)
	for r, err := range in.all() {
		if err != nil {
			return err
		}
		ok, more, err := keep(in.n, r)
		if ok && err == nil {
			err = w.Write(r)
		}
		if err != nil {
			return in.fail(err)
		}
		if !more {
			break
		}
	}
	return w.Flush()
}

type count struct {
	Format format `json:"format"`
}

func (*count) check() error { return nil }

func (c *count) run(t Task, out, _ io.Writer) error {
	in, err := t.source(c.Format)
	if err != nil {
		return err
	}
	for _, err := range in.all() {
		if err != nil {
			return err
		}
	}
	_, err = fmt.Fprintln(out, in.n)
	return err
}

type distinct struct {
	Format format `json:"format"`
}

func (*distinct) check() error { return nil }

func (d *distinct) run(t Task, out, _ io.Writer) error {
	var keys runs
	return filter(t, d.Format, out, func(_ int64, r record.Record) (bool, bool, error) {
		begins, err := keys.next(r.Key)
		return begins, true, err
	})
}

type sample struct {
	Fraction *float64 `json:"fraction"`
	Seed     uint64   `json:"seed"`
	Format   format   `json:"format"`
}

func (s *sample) check() error {
	if s.Fraction == nil || *s.Fraction < 0 || *s.Fraction > 1 {
		return errors.New("fraction must be from 0 to 1")
	}
	return nil
}

func (s *sample) run(t Task, out, _ io.Writer) error {
	rng := t.rng("sample", s.Seed)
	const bits = 53 // the precision of a float64
	limit := uint64(*s.Fraction * (1 << bits))
	return filter(t, s.Format, out, func(n int64, _ record.Record) (bool, bool, error) {
		return rng.at(n)>>(64-bits) < limit, true, nil
	})
}

type number struct {
	From int64 `json:"from"`
}

func (*number) check() error { return nil }

func (z *number) run(t Task, out, _ io.Writer) error {
	var before, own int64
	if err := t.readBeside(format(record.Lines), func(s *source) (err error) {
		before, own, err = counts(s, t)
		return err
	}); err != nil {
		return err
	}
	in, err := t.source(format(record.Lines))
	if err != nil {
		return err
	}
	w := record.NewWriter(record.Lines, out)
	var line, index []byte
	for r, err := range in.all() {
		if err != nil {
			return err
		}
		line = joinLine(line[:0], r)
		index = strconv.AppendInt(index[:0], z.From+before+in.n-1, 10)
		if err := w.Write(record.Record{Key: index, Value: line}); err != nil {
			return in.fail(err)
		}
	}
	if in.n != own {
		return fmt.Errorf("this task has %d records, but the side data counted %d: count the same input", in.n, own)
	}
	return w.Flush()
}

// joinLine appends the line of r, without its newline, to dst.
func joinLine(dst []byte, r record.Record) []byte {
	dst = record.Lines.Append(dst, r)
	return dst[:len(dst)-1]
}

// counts returns the total count of the earlier tasks, and the count of this one.
func counts(s *source, t Task) (before, own int64, err error) {
	for r, err := range s.all() {
		if err != nil {
			return 0, 0, err
		}
		n, err := strconv.ParseInt(string(r.Key), 10, 64)
		if err != nil || n < 0 || r.Value != nil {
			return 0, 0, s.fail(fmt.Errorf("%.40q is not a count: the side data must come from the count operation", joinLine(nil, r)))
		}
		switch i := s.n - 1; {
		case i < int64(t.Index):
			before += n
		case i == int64(t.Index):
			own = n
		}
	}
	if s.n != int64(t.Tasks) {
		return 0, 0, fmt.Errorf("the side data has the counts of %d tasks, but this stage has %d", s.n, t.Tasks)
	}
	return before, own, nil
}
