package ops

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/meshnode/meshnode/internal/core/task/record"
)

// Join joins sorted streams by key.
type Join struct {
	How    string `json:"how"`
	Absent string `json:"absent,omitempty"`
	Rows   bool   `json:"rows"` // read the output of joinkeys and write rows as join(1) does
	RowForm
}

// Values of the argument how.
const (
	inner = "inner"
	left  = "left"
	right = "right"
	outer = "outer"
)

func (j *Join) check() error {
	switch j.How {
	case "":
		j.How = inner
	case inner, left, right, outer:
	default:
		return fmt.Errorf("how is %q: it must be inner, left, right or outer", j.How)
	}
	if !j.Rows && j.JoinMode != (JoinMode{}) {
		return errors.New("header, ignore_case and zero require rows")
	}
	if err := j.RowForm.check(); err != nil {
		return err
	}
	return checkAbsent(j.Absent)
}

func checkAbsent(text string) error {
	if strings.Contains(text, "\n") {
		return errors.New("absent must not contain a newline")
	}
	return nil
}

func (j *Join) run(t Task, out *output, log io.Writer) error {
	switch n := len(t.Streams); {
	case n < 2:
		return fmt.Errorf("a join needs two streams or more, but the stage has %d", n)
	case n > 2 && (j.How != inner || j.Rows):
		return fmt.Errorf("a %s join needs two streams, but the stage has %d: only inner joins accept more", j.How, n)
	}
	m := &mergeJoin{Join: j, out: out}
	from := record.Lines
	if j.Rows {
		from = record.Pairs
	}
	for i, r := range t.Streams {
		m.sides = append(m.sides, &side{source: newSource(fmt.Sprintf("stream %d", i+1), from, r)})
		m.groups = append(m.groups, &spillBuffer{dir: t.Dir, budget: t.Memory / 2 / int64(len(t.Streams)-1)})
	}
	err := m.run()
	for _, g := range m.groups {
		if g.spilled > 0 && err == nil {
			_, err = fmt.Fprintf(log, "spilled %d bytes of large key groups to scratch\n", g.spilled)
		}
		err = errors.Join(err, g.close())
	}
	return err
}

// mergeJoin is the state of one run of join.
type mergeJoin struct {
	*Join
	sides  []*side
	groups []*spillBuffer // the records with the current key, for every side except the first
	key    []byte         // the current key
	row    []byte
	form   row // used instead of row for a custom output format
	out    *output
}

// side is one input stream and its next record.
type side struct {
	*source
	keys    runs
	current record.Record
	done    bool
}

// advance reads the next record.
func (s *side) advance() error {
	err := s.in.Scan(&s.current)
	if s.done = err == io.EOF; s.done { // readers return io.EOF unwrapped
		return nil
	}
	s.n++
	if err == nil {
		_, err = s.keys.next(s.current.Key)
	}
	if err != nil {
		return s.fail(err)
	}
	return nil
}

// has reports whether the next record has the key.
func (s *side) has(key []byte) bool { return !s.done && bytes.Equal(s.current.Key, key) }

// take calls do with the value of each record that has the key, and advances past those records.
func (s *side) take(key []byte, do func(value []byte) error) error {
	for s.has(key) {
		if err := do(s.current.Value); err != nil {
			return s.fail(err)
		}
		if err := s.advance(); err != nil {
			return err
		}
	}
	return nil
}

func (m *mergeJoin) run() error {
	for _, s := range m.sides {
		if err := s.advance(); err != nil {
			return err
		}
	}
	if m.Header {
		var header row
		for i, s := range m.sides {
			if err := s.take(nil, func(value []byte) error { return header.addHeader(i, value) }); err != nil {
				return err
			}
		}
		if err := m.writeHeader(m.out, header); err != nil {
			return err
		}
	}
	for m.nextKey() {
		if err := m.group(); err != nil {
			return err
		}
	}
	return nil
}

// nextKey selects the smallest remaining key, and reports whether any more rows are possible.
func (m *mergeJoin) nextKey() bool {
	var least []byte
	any := false
	for _, s := range m.sides {
		switch {
		case s.done && m.How == inner:
			return false // no remaining key can occur in all streams
		case s.done:
		case !any || bytes.Compare(s.current.Key, least) < 0:
			any, least = true, s.current.Key
		}
	}
	m.key = append(m.key[:0], least...)
	return any
}

// group writes the rows of the current key.
func (m *mergeJoin) group() error {
	all := true
	for _, s := range m.sides {
		all = all && s.has(m.key)
	}
	if !all {
		return m.unmatched()
	}
	if m.Only {
		for _, s := range m.sides {
			if err := s.take(m.key, func([]byte) error { return nil }); err != nil {
				return err
			}
		}
		return nil
	}
	m.form.present = [2]bool{true, true}
	for i, s := range m.sides[1:] {
		m.groups[i+1].reset()
		if err := s.take(m.key, m.groups[i+1].add); err != nil {
			return err
		}
	}
	return m.sides[0].take(m.key, func(value []byte) error {
		m.row = append(m.row[:0], value...)
		m.form.values[0] = value
		return m.combine(1)
	})
}

// combine writes the cross product of m.row and the groups from index i on.
func (m *mergeJoin) combine(i int) error {
	if i == len(m.groups) {
		return m.write()
	}
	n := len(m.row)
	return m.groups[i].each(func(value []byte) error {
		m.form.values[min(i, 1)] = value
		m.row = append(append(m.row[:n], m.between()...), value...)
		return m.combine(i + 1)
	})
}

// between returns the separator between two values.
func (m *mergeJoin) between() string {
	if m.Rows {
		return "" // the values include their separators
	}
	return "\t"
}

// write writes the current key and row.
func (m *mergeJoin) write() error {
	if m.Rows && !m.plain() {
		m.form.key = m.key
		return m.RowForm.write(m.out, m.form)
	}
	if m.Rows {
		m.out.buf = append(append(append(m.out.buf, m.key...), m.row...), '\n')
		return m.out.drain()
	}
	return m.out.record(record.Lines, record.Record{Key: m.key, Value: m.row})
}

// unmatched writes the rows of a key that is missing from some side.
func (m *mergeJoin) unmatched() error {
	for i, s := range m.sides {
		wanted := m.keepsUnmatched(i)
		err := s.take(m.key, func(value []byte) error {
			if !wanted {
				return nil
			}
			m.form.present, m.form.values[min(i, 1)] = [2]bool{i == 0, i == 1}, value
			if i == 0 {
				m.row = append(append(append(m.row[:0], value...), m.between()...), m.Absent...)
			} else {
				m.row = append(append(append(m.row[:0], m.Absent...), m.between()...), value...)
			}
			return m.write()
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// keepsUnmatched reports whether the rows of a side are written even if they have no match.
func (m *mergeJoin) keepsUnmatched(side int) bool {
	switch m.How {
	case left:
		return side == 0
	case right:
		return side == 1
	}
	return m.How == outer
}
