package ops

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"iter"

	"github.com/meshnode/meshnode/internal/dataflow/record"
)

type lookup struct {
	How    string `json:"how"`
	Absent string `json:"absent"`
}

func (l *lookup) check() error {
	switch l.How {
	case "":
		l.How = inner
	case inner, left:
	default:
		return fmt.Errorf("how is %q: it must be inner or left", l.How)
	}
	return checkAbsent(l.Absent)
}

func (l *lookup) run(t Task, out, _ io.Writer) error {
	rows := lookupTable{last: map[string]int{}}
	if err := t.readBeside(format(record.Lines), func(s *source) error { return rows.read(s, t.Memory) }); err != nil {
		return err
	}
	in, err := t.source(format(record.Lines))
	if err != nil {
		return err
	}
	w := record.NewWriter(record.Lines, out)
	var row []byte
	for r, err := range in.all() {
		if err != nil {
			return err
		}
		row = append(append(row[:0], r.Value...), '\t')
		n := len(row)
		found := false
		for value := range rows.of(r.Key) {
			found = true
			row = append(row[:n], value...)
			if err := w.Write(record.Record{Key: r.Key, Value: row}); err != nil {
				return in.fail(err)
			}
		}
		if found || l.How == inner {
			continue
		}
		row = append(row, l.Absent...)
		if err := w.Write(record.Record{Key: r.Key, Value: row}); err != nil {
			return in.fail(err)
		}
	}
	return w.Flush()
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

// read loads all records. It returns errTableFull if they do not fit in memory.
func (t *lookupTable) read(s *source, memory int64) error {
	held := int64(0)
	for r, err := range s.all() {
		if err != nil {
			return err
		}
		if held += int64(len(r.Key)+len(r.Value)) + entryCost; held > memory {
			return fmt.Errorf("the side data exceeds the memory limit of %d bytes at line %d: %w", memory, s.n, errTableFull)
		}
		t.add(r)
	}
	return nil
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
