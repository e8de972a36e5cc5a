package ops

import (
	"bytes"
	"fmt"
	"io"

	"github.com/meshnode/meshnode/internal/dataflow/decimal"
	"github.com/meshnode/meshnode/internal/dataflow/record"
)

type sum struct{}

func (*sum) check() error { return nil }

func (*sum) run(t Task, out, _ io.Writer) error {
	in, err := t.source(format(record.Lines))
	if err != nil {
		return err
	}
	w := record.NewWriter(record.Lines, out)
	var keys runs
	var of decimal.Sum
	var text []byte
	write := func() error {
		text = of.Append(text[:0])
		return w.Write(record.Record{Key: keys.key, Value: text})
	}
	for r, err := range in.all() {
		if err != nil {
			return err
		}
		if keys.started && !keys.same(r.Key) {
			if err := write(); err != nil {
				return err
			}
			of = decimal.Sum{}
		}
		if _, err = keys.next(r.Key); err != nil {
			return in.fail(err)
		}
		if err := of.Add(r.Value); err != nil {
			return in.fail(fmt.Errorf("key %.40q: %w; each line must be a key, a tab and a number", r.Key, err))
		}
	}
	if keys.started {
		if err := write(); err != nil {
			return err
		}
	}
	return w.Flush()
}

// grandTotal adds up lines that each hold one number.
type grandTotal struct{}

func (*grandTotal) check() error { return nil }

func (*grandTotal) run(t Task, out, _ io.Writer) error {
	var sum decimal.Sum
	empty := true
	err := t.eachLine(func(line []byte) error {
		line = bytes.TrimSpace(bytes.TrimPrefix(line, []byte(byteOrderMark)))
		if len(line) == 0 {
			return nil
		}
		if n := len(line); n > 2 && line[0] == '"' && line[n-1] == '"' { // a one-column CSV file
			line = line[1 : n-1]
		}
		empty = false
		return sum.Add(line)
	})
	if err != nil || empty {
		return err
	}
	_, err = out.Write(append(sum.Append(nil), '\n'))
	return err
}
