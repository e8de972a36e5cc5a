package ops

import (
	"errors"
	"io"

	"github.com/meshnode/meshnode/internal/dataflow/record"
	"github.com/meshnode/meshnode/internal/dataflow/table"
)

// The hash table of table-group may take 1/groupShare of the memory, because the sorter that
// receives its output has the same budget.
const groupShare = 4

// groupRows converts rows to partial results. A key may occur several times in its output.
type groupRows struct {
	table.Grouping
	doubts
}

func (g *groupRows) check() error {
	for _, a := range g.Aggregates {
		if a.Untyped && (a.Func == table.Min || a.Func == table.Max) {
			g.watch(a.Column, a.Field)
		}
	}
	return g.Check()
}

func (g *groupRows) run(t Task, out, log io.Writer) error {
	groups, w := table.NewGrouper(&g.Grouping), &lineWriter{out: out}
	err := t.eachRow(func(line []byte) error {
		if err := groups.Add(line); err != nil {
			return err
		}
		if g.see(groups.Last()); groups.Size() < t.Memory/groupShare {
			return nil
		}
		return groups.Drain(w.write)
	})
	if err == nil {
		err = groups.Drain(w.write)
	}
	if err != nil {
		return err
	}
	return errors.Join(w.flush(), g.report(log))
}

// MergeGroups holds the arguments of table-merge.
type MergeGroups struct {
	table.Grouping
	Final bool `json:"final,omitempty"` // write rows instead of partial results
}

func (m *MergeGroups) check() error { return m.Check() }

func (m *MergeGroups) run(t Task, out, _ io.Writer) error {
	in, err := t.source(format(record.Lines))
	if err != nil {
		return err
	}
	group, w := table.NewMerger(&m.Grouping), &lineWriter{out: out}
	var keys runs
	var line []byte
	write := func() (err error) {
		defer group.Reset()
		if !m.Final {
			line = group.AppendPartial(line[:0], keys.key)
		} else if line, err = group.AppendRow(line[:0], keys.key); err != nil {
			return err
		}
		return w.write(line)
	}
	for r, err := range in.all() {
		if err == nil && keys.started && !keys.same(r.Key) {
			err = write()
		}
		if err == nil {
			_, err = keys.next(r.Key)
		}
		if err == nil {
			err = group.Add(r.Key, r.Value)
		}
		if err != nil {
			return err
		}
	}
	if keys.started || m.Final && len(m.By) == 0 { // without a key, even an empty table has one row
		if err := write(); err != nil {
			return err
		}
	}
	return w.flush()
}
