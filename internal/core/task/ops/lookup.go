package ops

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"iter"

	"github.com/meshnode/meshnode/internal/core/task/record"
)

// Lookup joins lines with side data, which it holds in memory.
type Lookup struct {
	How    string `json:"how"`
	Absent string `json:"absent"`
}

func (l *Lookup) check() error {
	switch l.How {
	case "":
		l.How = inner
	case inner, left:
	default:
		return fmt.Errorf("how is %q: it must be inner or left", l.How)
	}
	return checkAbsent(l.Absent)
}

func (l *Lookup) run(t Task, out *output, _ io.Writer) error {
	rows, err := t.loadBeside(record.Lines)
	if err != nil {
		return err
	}
	var row []byte
	return t.eachRecord(record.Lines, func(r record.Record) error {
		row = append(append(row[:0], r.Value...), '\t')
		n, found := len(row), false
		for value := range rows.of(r.Key) {
			row, found = append(row[:n], value...), true
			if err := out.record(record.Lines, record.Record{Key: r.Key, Value: row}); err != nil {
				return err
			}
		}
		if found || l.How == inner {
			return nil
		}
		row = append(row, l.Absent...)
		return out.record(record.Lines, record.Record{Key: r.Key, Value: row})
	})
}

// lookupTable is a multimap that keeps the values of each key in insertion order.
type lookupTable struct {
	last map[string]int // the last entry of each key
	all  []entry
}

// entry is one value. The entries of a key form a ring.
type entry struct {
	value []byte
	next  int
}

// entryCost is the memory overhead of an entry with a new key.
const entryCost = 128

var errTableFull = errors.New("sort both sides and use join")

// loadBeside loads the side data. It returns errTableFull if that does not fit in memory.
func (t Task) loadBeside(f record.Format) (*lookupTable, error) {
	rows, held := &lookupTable{last: map[string]int{}}, int64(0)
	return rows, t.eachBeside(f, func(r record.Record) error {
		if held += int64(len(r.Key)+len(r.Value)) + entryCost; held > t.Memory {
			return unplaced(fmt.Errorf("the side data exceeds the memory limit of %d bytes at line %d: %w",
				t.Memory, len(rows.all)+1, errTableFull))
		}
		rows.add(r)
		return nil
	})
}

func (t *lookupTable) add(r record.Record) {
	at := len(t.all)
	e := entry{value: bytes.Clone(r.Value), next: at}
	if last, ok := t.last[string(r.Key)]; ok {
		e.next, t.all[last].next = t.all[last].next, at
	}
	t.all = append(t.all, e)
	t.last[string(r.Key)] = at
}

// of yields the values of key.
func (t *lookupTable) of(key []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		last, ok := t.last[string(key)]
		if !ok {
			return
		}
		for at := t.all[last].next; yield(t.all[at].value) && at != last; at = t.all[at].next {
		}
	}
}
