package ops

import (
	"bufio"
	"errors"
	"fmt"
	"io"

	"github.com/meshnode/meshnode/internal/dataflow/record"
)

// joinlookup is a hash join for the output of joinkeys. It formats rows as join does.
type joinlookup struct {
	Beside   int  `json:"beside"`   // the file that is in the side data, 1 or 2
	Unpaired bool `json:"unpaired"` // also write unmatched lines of the other file
	rowForm
}

func (j *joinlookup) check() error {
	if j.Beside != 1 && j.Beside != 2 {
		return fmt.Errorf("beside is %d: it must be 1 or 2", j.Beside)
	}
	return j.rowForm.check()
}

func (j *joinlookup) run(t Task, out, _ io.Writer) error {
	var headers Task
	if j.Header && len(t.Beside) > 1 {
		headers.Beside, t.Beside = t.Beside[1:], t.Beside[:1]
	}
	partners := lookupTable{last: map[string]int{}}
	err := t.readBeside(format(record.Pairs), func(s *source) error { return partners.read(s, t.Memory) })
	if errors.Is(err, errTableFull) {
		return fmt.Errorf("file %d exceeds the task's limit of %d MiB: join without --broadcast", j.Beside, t.Memory>>20)
	}
	if err != nil {
		return err
	}
	in, err := t.source(format(record.Pairs))
	if err != nil {
		return err
	}
	w := bufio.NewWriterSize(out, pieceSize)
	if j.Header && t.Index == 0 {
		if err := j.header(w, headers, &partners); err != nil {
			return err
		}
	}
	for line, err := range in.all() {
		if err == nil && (!j.Header || len(line.Key) > 0) {
			err = j.rows(w, line, &partners)
		}
		if err != nil {
			return err
		}
	}
	return w.Flush()
}

// rows writes the rows for one line.
func (j *joinlookup) rows(w *bufio.Writer, line record.Record, partners *lookupTable) error {
	own, other := 2-j.Beside, j.Beside-1
	r := row{key: line.Key}
	r.values[own], r.present[own] = line.Value, true
	for value := range partners.of(line.Key) {
		if j.Only {
			return nil
		}
		r.values[other], r.present[other] = value, true
		if err := j.write(w, r); err != nil {
			return err
		}
	}
	if j.Unpaired && !r.present[other] {
		return j.write(w, r)
	}
	return nil
}

// header writes the header row. The side data of headers holds the headers of the streamed input.
func (j *joinlookup) header(w *bufio.Writer, headers Task, partners *lookupTable) error {
	var r row
	for value := range partners.of(nil) {
		if err := r.addHeader(j.Beside-1, value); err != nil {
			return err
		}
	}
	err := headers.readBeside(format(record.Pairs), func(s *source) error {
		for line, err := range s.all() {
			if err == nil {
				err = r.addHeader(2-j.Beside, line.Value)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	return j.writeHeader(w, r)
}
