package ops

import (
	"errors"
	"fmt"
	"io"
	"strconv"
	"sync"

	"github.com/meshnode/meshnode/internal/core/task/record"
)

type cat struct{}

type catBuffer [256 << 10]byte

// catBuffers spares a short task the allocation, which would cost more than its work.
var catBuffers = sync.Pool{New: func() any { return new(catBuffer) }}

func (*cat) run(t Task, out *output, _ io.Writer) error {
	buffer := catBuffers.Get().(*catBuffer)
	defer catBuffers.Put(buffer)
	for _, r := range t.Streams {
		if _, err := io.CopyBuffer(out.w, r, buffer[:]); err != nil {
			return err
		}
	}
	return nil
}

// Head keeps the first N records.
type Head struct {
	N      int64         `json:"n"`
	Format record.Format `json:"format,omitempty"`
}

func (h *Head) check() error {
	if h.N < 1 {
		return fmt.Errorf("n is %d: it must be at least 1", h.N)
	}
	return nil
}

func (h *Head) run(t Task, out *output, _ io.Writer) error {
	left := h.N
	return t.eachRecord(h.Format, func(r record.Record) error {
		err := out.record(h.Format, r)
		if left--; err == nil && left == 0 {
			return errEnough
		}
		return err
	})
}

// filter writes the records that keep selects.
func (t Task) filter(f record.Format, out *output, keep func(key []byte) (bool, error)) error {
	return t.eachRecord(f, func(r record.Record) error {
		if ok, err := keep(r.Key); !ok {
			return err
		}
		return out.record(f, r)
	})
}

type count struct {
	Format record.Format `json:"format"`
}

func (c *count) run(t Task, out *output, _ io.Writer) error {
	n := int64(0)
	err := t.eachRecord(c.Format, func(record.Record) error {
		n++
		return nil
	})
	out.buf = fmt.Appendln(out.buf, n)
	return err
}

// Distinct keeps the first record of each key.
type Distinct struct {
	Format record.Format `json:"format"`
}

func (d *Distinct) run(t Task, out *output, _ io.Writer) error {
	var keys runs
	return t.filter(d.Format, out, keys.next)
}

type sample struct {
	Fraction *float64      `json:"fraction"`
	Seed     uint64        `json:"seed"`
	Format   record.Format `json:"format"`
}

func (s *sample) check() error {
	if s.Fraction == nil || *s.Fraction < 0 || *s.Fraction > 1 {
		return errors.New("fraction must be from 0 to 1")
	}
	return nil
}

func (s *sample) run(t Task, out *output, _ io.Writer) error {
	rng := t.rng("sample", s.Seed)
	const bits = 53 // the precision of a float64
	limit, n := uint64(*s.Fraction*(1<<bits)), int64(0)
	return t.filter(s.Format, out, func([]byte) (bool, error) {
		n++
		return rng.at(n)>>(64-bits) < limit, nil
	})
}

// Number prefixes each line with its position.
type Number struct {
	From int64 `json:"from"`
}

func (z *Number) run(t Task, out *output, _ io.Writer) error {
	before, own, err := t.counts()
	if err != nil {
		return err
	}
	var index []byte
	n := int64(0)
	err = t.eachRow(func(line []byte) error {
		index, n = strconv.AppendInt(index[:0], z.From+before+n, 10), n+1
		return out.record(record.Lines, record.Record{Key: index, Value: line})
	})
	if err == nil && n != own {
		return fmt.Errorf("this task has %d records, but the side data counted %d: count the same input", n, own)
	}
	return err
}

// counts reads from the side data the total count of the earlier tasks, and the count of this one.
func (t Task) counts() (before, own int64, err error) {
	tasks := 0
	err = t.eachBeside(record.Lines, func(r record.Record) error {
		n, err := strconv.ParseInt(string(r.Key), 10, 64)
		switch {
		case err != nil || n < 0 || r.Value != nil:
			line := record.Lines.Append(nil, r)
			return fmt.Errorf("%.40q is not a count: the side data must come from the count operation", line[:len(line)-1])
		case tasks < t.Index:
			before += n
		case tasks == t.Index:
			own = n
		}
		tasks++
		return nil
	})
	if err == nil && tasks != t.Tasks {
		err = fmt.Errorf("the side data has the counts of %d tasks, but this stage has %d", tasks, t.Tasks)
	}
	return before, own, err
}
