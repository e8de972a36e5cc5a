package ops

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/meshnode/meshnode/internal/dataflow/record"
)

type group struct {
	Separator *string `json:"separator"`
	Lossy     bool    `json:"lossy"`
}

func (g *group) check() error {
	if g.Separator != nil && strings.Contains(*g.Separator, "\n") {
		return errors.New("separator must not contain a newline")
	}
	return nil
}

// run streams the values, because those of one key may not fit in memory.
func (g *group) run(t Task, out, _ io.Writer) error {
	in, err := t.source(format(record.Lines))
	if err != nil {
		return err
	}
	begin, between, end := "[", ",", "]\n"
	if g.Separator != nil {
		begin, between, end = "", *g.Separator, "\n"
	}
	var keys runs
	var buf []byte
	size := 0 // bytes in the current output line
	for r, err := range in.all() {
		if err != nil {
			return err
		}
		first := !keys.started
		begins, err := keys.next(r.Key)
		if err != nil {
			return in.fail(err)
		}
		from := len(buf)
		switch {
		case !begins:
			buf = append(buf, between...)
		case !first:
			buf = append(buf, end...)
			size, from = 0, len(buf)
			fallthrough
		default:
			buf = append(append(append(buf, r.Key...), '\t'), begin...)
		}
		if g.Separator != nil {
			buf = append(buf, r.Value...)
		} else if buf, err = appendJSON(buf, r.Value, g.Lossy); err != nil {
			return in.fail(fmt.Errorf("%w, or set a separator, which leaves values unchanged", err))
		}
		if size += len(buf) - from; size > record.Max-len(end) {
			return in.fail(fmt.Errorf("the values of the key %.40q exceed the line limit of %d MiB", r.Key, record.Max>>20))
		}
		if len(buf) >= pieceSize {
			if _, err := out.Write(buf); err != nil {
				return err
			}
			buf = buf[:0]
		}
	}
	if keys.started {
		buf = append(buf, end...)
	}
	_, err = out.Write(buf)
	return err
}
