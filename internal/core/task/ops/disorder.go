package ops

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"strconv"

	"github.com/meshnode/meshnode/internal/core/task/record"
	"github.com/meshnode/meshnode/internal/core/task/sortkey"
)

// disorder finds the first line that is out of order, as sort -c does. It runs in two stages.
//
// Each task of the first stage writes a summary of its split: the first line, and then either the
// first two adjacent lines that are out of order or the last line. Each is a pair whose key is
// the distance in lines from the previous pair. With Merge, one task checks all summaries.
type disorder struct {
	Options RawStrings `json:"options"`
	Zero    bool       `json:"zero"`
	Merge   bool       `json:"merge"`

	sort          *sortkey.Keys
	key, previous []byte
	started       bool
}

func (d *disorder) check() (err error) {
	d.sort, err = sortkey.Parse(d.Options)
	return err
}

// accept reports whether line may follow the line of the previous call.
func (d *disorder) accept(line []byte) bool {
	spare := d.previous[:0]
	d.previous = d.key
	d.key = d.sort.Append(spare, line)
	if !d.started {
		d.started = true
		return true
	}
	c := bytes.Compare(d.previous, d.key)
	return c < 0 || c == 0 && !d.sort.Unique()
}

func (d *disorder) run(t Task, out *output, _ io.Writer) error {
	if d.Merge {
		return d.merge(t, out)
	}
	r, err := t.only()
	if err != nil {
		return err
	}
	write := func(distance int64, line []byte) error {
		if distance == 0 { // the line has already been written
			return nil
		}
		return out.record(record.Pairs, record.Record{Key: strconv.AppendInt(nil, distance, 10), Value: line})
	}
	var last []byte
	distance := int64(0)
	err = splitLines(r, terminator(d.Zero), func(line []byte) error {
		first := !d.started
		switch ok := d.accept(line); {
		case first:
			return write(1, line)
		case !ok:
			err := cmp.Or(write(distance, last), write(1, line), errEnough)
			distance = 0
			return err
		}
		last, distance = append(last[:0], line...), distance+1
		return nil
	})
	if err != nil {
		return err
	}
	return write(distance, last)
}

// merge writes "LINE: disorder: TEXT" for the first line that is out of order, or nothing.
func (d *disorder) merge(t Task, out *output) error {
	number := int64(0)
	return t.eachRecord(record.Pairs, func(r record.Record) error {
		distance, err := strconv.ParseInt(string(r.Key), 10, 64)
		if err != nil {
			return errors.New("the input is not a summary from the disorder operation")
		}
		number += distance
		if d.accept(r.Value) {
			return nil
		}
		_, err = fmt.Fprintf(out, "%d: disorder: %s\n", number, r.Value)
		return cmp.Or(err, errEnough)
	})
}
