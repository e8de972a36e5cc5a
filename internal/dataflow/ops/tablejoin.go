package ops

import (
	"bytes"
	"fmt"
	"io"

	"github.com/meshnode/meshnode/internal/dataflow/decimal"
	"github.com/meshnode/meshnode/internal/dataflow/table"
)

const (
	spellingGroup = "meshnode join"
	// maxSpellings bounds the key columns that one task watches, because a task has few counters.
	maxSpellings = 4
)

// spelling records how a key column writes whole numbers. Keys compare as text, and pandas writes
// 1.0 for 1 as soon as a column has a null.
type spelling struct{ bare, fraction bool }

func (s *spelling) see(field []byte) {
	if !s.bare && len(bytes.TrimLeft(field, "-0123456789")) == 0 {
		s.bare = decimal.Valid(field)
	}
	if !s.fraction && bytes.HasSuffix(field, []byte("0")) && bytes.HasSuffix(bytes.TrimRight(field, "0"), []byte(".")) {
		s.fraction = decimal.Valid(field)
	}
}

type packRows struct{ table.JoinSide }

func (p *packRows) check() error { return p.Check() }

func (p *packRows) run(t Task, out *output, log io.Writer) error {
	var line []byte
	spellings := make([]spelling, min(len(p.Keys), len(p.Labels), maxSpellings))
	err := t.eachFields(p.Width, func(row table.Row, _ []byte) error {
		for i := range spellings {
			spellings[i].see(row[p.Keys[i]])
		}
		var keep bool
		if line, keep = p.Pack(line[:0], row); !keep {
			return nil
		}
		return out.line(line)
	})
	for i, s := range spellings {
		if err == nil && s.bare {
			err = addCounter(log, spellingGroup, spellingCounter(p.Labels[i], p.Right, "1"), 1)
		}
		if err == nil && s.fraction {
			err = addCounter(log, spellingGroup, spellingCounter(p.Labels[i], p.Right, "1.0"), 1)
		}
	}
	return err
}

func spellingCounter(label string, right bool, example string) string {
	side := "left"
	if right {
		side = "right"
	}
	return fmt.Sprintf("tasks with %s keys like %s in %s", side, example, digest(label))
}

func (p *packRows) warnings(counted Counted) (out []string) {
	for _, label := range p.Labels {
		if counted(spellingGroup, spellingCounter(label, p.Right, "1.0")) > 0 && counted(spellingGroup, spellingCounter(label, !p.Right, "1")) > 0 {
			out = append(out, fmt.Sprintf("the join on %s has keys such as 1.0 on one side and 1 on the other, "+
				"which do not match because keys compare as text: "+
				"write both columns in the same way", label))
		}
	}
	return out
}

type unpackRows struct{ table.Joined }

func (u *unpackRows) check() error { return u.Check() }

func (u *unpackRows) run(t Task, out *output, _ io.Writer) error {
	var row []byte
	return t.eachRow(func(line []byte) (err error) {
		if row, err = u.Unpack(row[:0], line); err != nil {
			return err
		}
		return out.line(row)
	})
}
