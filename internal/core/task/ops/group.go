package ops

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/meshnode/meshnode/internal/core/task/record"
)

// Group writes one line for each key.
type Group struct {
	Separator *string `json:"separator"`
	Lossy     bool    `json:"lossy"`
}

func (g *Group) check() error {
	if g.Separator != nil && strings.Contains(*g.Separator, "\n") {
		return errors.New("separator must not contain a newline")
	}
	return nil
}

// run streams the values, because those of one key may not fit in memory.
func (g *Group) run(t Task, out *output, _ io.Writer) error {
	begin, between, end := "[", ",", "]\n"
	if g.Separator != nil {
		begin, between, end = "", *g.Separator, "\n"
	}
	var keys runs
	size := 0 // bytes in the current output line
	err := t.eachRecord(record.Lines, func(r record.Record) error {
		if keys.endsBefore(r.Key) {
			out.buf, size = append(out.buf, end...), 0
		}
		begins, err := keys.next(r.Key)
		from := len(out.buf)
		switch {
		case err != nil:
			return err
		case begins:
			out.buf = append(append(append(out.buf, r.Key...), '\t'), begin...)
		default:
			out.buf = append(out.buf, between...)
		}
		if g.Separator != nil {
			out.buf = append(out.buf, r.Value...)
		} else if out.buf, err = appendJSON(out.buf, r.Value, g.Lossy); err != nil {
			return fmt.Errorf("%w, or set a separator, which leaves values unchanged", err)
		}
		if size += len(out.buf) - from; size > record.Max-len(end) {
			return fmt.Errorf("the values of the key %.40q exceed the line limit of %d MiB", r.Key, record.Max>>20)
		}
		return out.drain()
	})
	if keys.started {
		out.buf = append(out.buf, end...)
	}
	return err
}
