package durable

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/core/pool/mapfunc"
	"github.com/meshnode/meshnode/protocol"
)

// Result returns the encoded value of a call that has ended, or the records of such a map. It outlasts an outage.
func (s *Service) Result(ctx context.Context, st api.JobStatus) ([]byte, error) {
	if st.State != protocol.StateFinal {
		return nil, fmt.Errorf("%w: %s", api.ErrJobFailed, st.Error)
	}
	result, err := s.Jobs.AwaitValue(ctx, st)
	if st.Items == 0 {
		result = bytes.TrimSuffix(result, []byte("\n"))
	}
	return result, err
}

// ParseRecords calls each with the record of every item in the result of a map.
func ParseRecords(result []byte, items int, each func(r mapfunc.Record, line []byte)) error {
	next := 0
	for line := range bytes.Lines(result) {
		if next == items {
			return errors.New("the result has more records than the job has items")
		}
		r, err := mapfunc.ParseRecord(next, line)
		if err != nil {
			return err
		}
		each(r, line)
		next++
	}
	if next < items {
		return fmt.Errorf("the result has %d records for %d items", next, items)
	}
	return nil
}

// record is the outcome of an item. It is zero if the item has none.
type record struct {
	mapfunc.Record
	line []byte
}

// records returns the outcome of each item of a map that has ended.
func (s *Service) records(ctx context.Context, j *Job, st protocol.JobState) ([]record, error) {
	all := make([]record, j.Manifest.Items)
	var err error
	if st.State == protocol.StateFinal {
		var result bytes.Buffer
		if err = s.Content.Cat(ctx, st.Root, &result); err == nil {
			err = ParseRecords(result.Bytes(), len(all), func(r mapfunc.Record, line []byte) { all[r.Item] = record{r, line} })
		}
	} else {
		err = s.readRuns(ctx, st, all)
	}
	if err != nil {
		return nil, fmt.Errorf("reading the outcomes of the items of job %s: %w", j.ID, err)
	}
	return all, nil
}

// readRuns fills in the records of the tasks that had finished when a map failed or was canceled. It fails rather than miss
// one, because a retry would call the function again.
func (s *Service) readRuns(ctx context.Context, st protocol.JobState, all []record) error {
	isOther := func(r protocol.TaskRun) bool {
		isItem := r.Task.Stage == 0 && r.Task.Index >= 0 && r.Task.Index < len(all)
		return !r.Counts || !isItem
	}
	runs := slices.DeleteFunc(s.Jobs.Runs(ctx, st), isOther)
	runs = slices.CompactFunc(runs, func(a, b protocol.TaskRun) bool { return a.Task == b.Task })
	if len(runs) < st.ItemsDone {
		return fmt.Errorf("%w: they list %d of %d finished items", api.ErrUnreachable, len(runs), st.ItemsDone)
	}

	errs := make([]error, len(runs))
	fanout.Each(parallelReads, runs, func(i int, run protocol.TaskRun) {
		var line bytes.Buffer
		if errs[i] = s.Content.Cat(ctx, run.Result, &line); errs[i] == nil {
			r := &all[run.Task.Index]
			r.line = line.Bytes()
			r.Record, errs[i] = mapfunc.ParseRecord(run.Task.Index, r.line)
		}
	})
	return cmp.Or(errs...)
}
