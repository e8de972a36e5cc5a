package ops

import (
	"fmt"
	"io"

	"github.com/meshnode/meshnode/internal/dataflow/table"
)

const (
	orderGroup = "meshnode order"
	// maxDoubts bounds the columns that one task watches, because a task has few counters.
	maxDoubts = 8
)

// doubts watches the untyped columns that an operation compares, to warn if their order is suspect.
type doubts struct {
	names   []string
	watched []table.Doubt
}

func (d *doubts) watch(name string, field int) {
	if len(d.names) < maxDoubts {
		d.names, d.watched = append(d.names, name), append(d.watched, table.Doubt{Field: field})
	}
}

func (d *doubts) see(row table.Row) {
	for i := range d.watched {
		d.watched[i].See(row)
	}
}

func doubtCounter(column string) string { return "tasks with text in column " + digest(column) }

func (d *doubts) report(log io.Writer) (err error) {
	for i := 0; i < len(d.watched) && err == nil; i++ {
		if d.watched[i].Raised() {
			err = addCounter(log, orderGroup, doubtCounter(d.names[i]), 1)
		}
	}
	return err
}

func (d *doubts) warnings(counted Counted) (out []string) {
	for _, name := range d.names {
		if counted(orderGroup, doubtCounter(name)) > 0 {
			out = append(out, fmt.Sprintf("column %q has values that were compared as text, because they are neither "+
				"numbers such as -1234.5 nor dates such as 2024-12-31 in one time zone: "+
				"give its format in the option types of csv, or if text is intended, write %q in a job file, or -k %q", name, name+" text", name+":t"))
		}
	}
	return out
}
