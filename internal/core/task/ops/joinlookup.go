package ops

import (
	"errors"
	"fmt"
	"io"

	"github.com/meshnode/meshnode/internal/core/task/record"
)

// JoinLookup is a hash join for the output of joinkeys. It formats rows as join does.
type JoinLookup struct {
	Beside   int  `json:"beside"`   // the file that is in the side data, 1 or 2
	Unpaired bool `json:"unpaired"` // also write unmatched lines of the other file
	RowForm
}

func (j *JoinLookup) check() error {
	if j.Beside != 1 && j.Beside != 2 {
		return fmt.Errorf("beside is %d: it must be 1 or 2", j.Beside)
	}
	return j.RowForm.check()
}

func (j *JoinLookup) run(t Task, out *output, _ io.Writer) error {
	var headers Task
	if j.Header && len(t.Beside) > 1 {
		headers.Beside, t.Beside = t.Beside[1:], t.Beside[:1]
	}
	partners, err := t.loadBeside(record.Pairs)
	if errors.Is(err, errTableFull) {
		return fmt.Errorf("file %d exceeds the task's limit of %d MiB: join without --broadcast", j.Beside, t.Memory>>20)
	}
	if err != nil {
		return err
	}
	if j.Header && t.Index == 0 {
		if err := j.header(out, headers, partners); err != nil {
			return err
		}
	}
	return t.eachRecord(record.Pairs, func(line record.Record) error {
		if j.Header && len(line.Key) == 0 {
			return nil
		}
		return j.rows(out, line, partners)
	})
}

// rows writes the rows for one line.
func (j *JoinLookup) rows(out *output, line record.Record, partners *lookupTable) error {
	own, other := 2-j.Beside, j.Beside-1
	r := row{key: line.Key}
	r.values[own], r.present[own] = line.Value, true
	for value := range partners.of(line.Key) {
		if j.Only {
			return nil
		}
		r.values[other], r.present[other] = value, true
		if err := j.write(out, r); err != nil {
			return err
		}
	}
	if j.Unpaired && !r.present[other] {
		return j.write(out, r)
	}
	return nil
}

// header writes the header row. The side data of headers holds the headers of the streamed input.
func (j *JoinLookup) header(out *output, headers Task, partners *lookupTable) error {
	var r row
	for value := range partners.of(nil) {
		if err := r.addHeader(j.Beside-1, value); err != nil {
			return err
		}
	}
	err := headers.eachBeside(record.Pairs, func(line record.Record) error { return unplaced(r.addHeader(2-j.Beside, line.Value)) })
	if err != nil {
		return err
	}
	return j.writeHeader(out, r)
}
