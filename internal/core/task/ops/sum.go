package ops

import (
	"bytes"
	"fmt"
	"io"

	"github.com/meshnode/meshnode/internal/core/task/decimal"
	"github.com/meshnode/meshnode/internal/core/task/record"
)

type sum struct{}

func (*sum) run(t Task, out *output, _ io.Writer) error {
	var keys runs
	var of decimal.Sum
	var text []byte
	write := func() error {
		text = of.Append(text[:0])
		of = decimal.Sum{}
		return out.record(record.Lines, record.Record{Key: keys.key, Value: text})
	}
	err := t.eachRecord(record.Lines, func(r record.Record) error {
		if err := keys.advance(r.Key, write); err != nil {
			return err
		}
		if err := of.Add(r.Value); err != nil {
			return fmt.Errorf("key %.40q: %w; each line must be a key, a tab and a number", r.Key, err)
		}
		return nil
	})
	if err != nil || !keys.started {
		return err
	}
	return write()
}

// grandTotal adds up lines that each hold one number.
type grandTotal struct{}

func (*grandTotal) run(t Task, out *output, _ io.Writer) error {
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
	return out.line(sum.Append(nil))
}
