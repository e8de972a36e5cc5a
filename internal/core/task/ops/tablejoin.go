package ops

import (
	"fmt"
	"io"
	"slices"

	"github.com/meshnode/meshnode/internal/core/task/table"
)

const (
	spellingGroup = "meshnode join"
	// maxSpellings bounds the spellings that one task reports, because a task has few counters.
	maxSpellings = 10
)

// rivalSpellings lists pairs of spellings that equal values can have; see table.Spelling. Untyped
// keys compare as text, and pandas writes 1.0 for 1 as soon as a column has a null.
var rivalSpellings = [][2]string{
	{"1.0", "1"}, {"01", "1"}, {"1.0", "01"}, {"1.50", "1.5"}, {"1e3", "1"}, {"' 1'", "1"}, {"' a'", "a"},
	{"True", "true"}, {"TRUE", "true"}, {"TRUE", "True"},
	{"2024-12-31T23:59", "2024-12-31 23:59"}, {"2024-12-31T23:59", "2024-12-31"}, {"2024-12-31 23:59", "2024-12-31"},
	{"31/12/2024", "2024-12-31"}, {"a + accent (NFD)", "a"},
}

type packRows struct {
	table.JoinSide

	keys doubts
}

func (p *packRows) check() error {
	for _, field := range p.Keys {
		p.keys = append(p.keys, &table.Doubt{Field: field, Use: table.Matched})
	}
	return p.Check()
}

func (p *packRows) Doubts() []*table.Doubt { return p.keys }

func (p *packRows) Warnings() []table.Warning { return p.Casts.Warnings() }

func (p *packRows) run(t Task, out *output, log io.Writer) error {
	var line []byte
	spellings := make([][]string, min(len(p.Keys), len(p.Labels)))
	err := t.eachFields(p.Width, func(row table.Row, _ []byte) error {
		for i, seen := range spellings {
			if p.Labels[i] == "" {
				continue
			}
			p.keys[i].See(row)
			if s := table.Spelling(row[p.Keys[i]]); s != "" && !slices.Contains(seen, s) {
				spellings[i] = append(seen, s)
			}
		}
		var keep bool
		if line, keep = p.Pack(line[:0], row); !keep {
			return nil
		}
		return out.line(line)
	})
	left := maxSpellings
	for i, seen := range spellings {
		for _, s := range seen {
			if left--; err == nil && left >= 0 {
				err = addCounter(log, spellingGroup, spellingCounter(p.Labels[i], p.Right, s), 1)
			}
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
		has := func(right bool, s string) bool { return counted(spellingGroup, spellingCounter(label, right, s)) > 0 }
		for _, pair := range rivalSpellings {
			if !has(p.Right, pair[0]) || !has(!p.Right, pair[1]) {
				continue
			}
			// Both sides may pad, as in 09 and 10. A column that has both 1.0 and 1 is never consistent.
			consistent := has(!p.Right, pair[0]) && pair != rivalSpellings[0]
			if !consistent {
				out = append(out, fmt.Sprintf("the join on %s has keys such as %s on one side and %s on the other, "+
					"which do not match because keys compare as text: write both columns in the same way, "+
					"or give numbers and dates a type, as in format: {csv: {types: {id: number}}}", label, pair[0], pair[1]))
				break
			}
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
