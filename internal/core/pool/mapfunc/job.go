package mapfunc

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"strconv"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// targetTasks is the approximate number of tasks in the job of a map.
	targetTasks = 64
	// cancelWait bounds the cancellation of a job whose caller has given up.
	cancelWait = 5 * time.Second
)

// mapByJob runs a map as a job.
func mapByJob[In, Out any](ctx context.Context, m *Mesh, name string, items []In, o api.MapOptions) ([]Out, error) {
	file, err := os.CreateTemp(m.Scratch, "items-")
	if err != nil {
		return nil, fmt.Errorf("creating a temporary file: %w", err)
	}
	defer os.Remove(file.Name())
	splits, err := writeItems(file, items)
	if err := cmp.Or(err, file.Close()); err != nil {
		return nil, err
	}
	args := jobArgs{First: splits.first, Limit: o.Limit, Partial: o.Partial}
	st, err := m.run(ctx, api.JobSpec{Name: name, Stages: []api.StageSpec{{
		Name: "map", Kind: protocol.MapStage, Inputs: []string{file.Name()}, Pieces: splits.pieces,
		Steps: []api.ProgramSpec{{Kind: protocol.Func, Func: name, Args: args.encode()}},
	}}}, func(st api.JobStatus) {
		switch {
		case o.Progress == nil || st.Done == 0:
		case st.Done == st.Total:
			o.Progress(len(items), len(items))
		default:
			o.Progress(splits.done(m.runs(ctx, st)), len(items))
		}
	})
	if err != nil {
		return nil, err
	}
	if st.State == protocol.StateFailed {
		if failed := m.failedItem(ctx, st); failed != nil {
			return nil, failed
		}
	}
	var result bytes.Buffer
	if _, err := m.Jobs.Result(ctx, st.Job, &result); err != nil {
		return nil, err
	}
	values, failed, err := readValues[Out](&result, o.Partial)
	if err == nil && len(values) != len(items) {
		err = fmt.Errorf("got %d values for %d items", len(values), len(items))
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w; the function %q must be made by MapFunc, from the same types", api.ErrJobFailed, err, name)
	}
	if len(failed) > 0 {
		splits.attribute(failed, m.runs(ctx, st))
		return values, failed
	}
	return values, nil
}

// run submits a job and waits for it. It cancels the job if ctx is canceled.
func (m *Mesh) run(ctx context.Context, spec api.JobSpec, report func(api.JobStatus)) (st api.JobStatus, err error) {
	job, err := m.Submit(ctx, spec, nil)
	if err == nil {
		st, err = m.Jobs.Wait(ctx, job, report)
	}
	if err != nil && ctx.Err() != nil && job.Defined() { // it may have started although Submit failed
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cancelWait)
		defer cancel()
		if err := m.Jobs.Cancel(ctx, job); err != nil {
			m.Logger.Warn("failed to cancel an abandoned job", "job", job, "error", err)
		}
	}
	return st, err
}

func (m *Mesh) runs(ctx context.Context, st api.JobStatus) []protocol.TaskRun {
	return m.Jobs.Runs(ctx, protocol.JobState{Job: st.Job, Region: st.Region})
}

// failedItem returns the first item on which a job failed. It returns nil if no run names one, as
// when the function could not start or its task timed out.
func (m *Mesh) failedItem(ctx context.Context, st api.JobStatus) *api.ItemError {
	runs := m.runs(ctx, st)
	succeeded := map[protocol.Key]bool{}
	for _, r := range runs {
		succeeded[r.Task] = succeeded[r.Task] || r.Failed == ""
	}
	for _, r := range runs { // in the order of tasks, and therefore of items
		if item := itemOf(r); item != nil && !succeeded[r.Task] {
			return &api.ItemError{Index: item.Index, Node: r.Worker, Text: item.Text, Log: m.Jobs.Log(ctx, r)}
		}
	}
	return nil
}

// releasedItemError is the form in which releases before 0.2.0 send a run's failed item: as part of
// its error. mapLine still writes it for them.
var releasedItemError = regexp.MustCompile(
	`(?s)^(?:map task \d+/\d+: )?(?:returned an error: |(panicked: ))item (\d{1,9}): (.*)$`)

// itemOf returns the item on which a run failed, or nil. The run lacks that field if its worker, or
// the coordinator that listed it, runs an earlier release.
func itemOf(r protocol.TaskRun) *protocol.FailedItem {
	if r.Item != nil {
		return r.Item
	}
	match := releasedItemError.FindStringSubmatch(r.Failed)
	if match == nil {
		return nil
	}
	index, _ := strconv.Atoi(match[2]) // the pattern admits only small numbers
	return &protocol.FailedItem{Index: index, Text: match[1] + match[3]}
}

// itemSplits assigns items to tasks. The map divides them itself, so that each task knows the
// indexes of its items.
type itemSplits struct {
	items  int
	first  []int // the first item of each task
	pieces [][]api.Piece
}

// writeItems writes one item per line, and divides the lines into splits of similar size.
func writeItems[In any](w io.Writer, items []In) (itemSplits, error) {
	out := bufio.NewWriter(w)
	lengths, total := make([]int64, len(items)), int64(0)
	for i, item := range items {
		line, err := json.Marshal(item)
		if err != nil {
			return itemSplits{}, fmt.Errorf("%w: encoding item %d: %w", api.ErrInput, i, err)
		}
		lengths[i] = int64(len(line)) + 1
		total += lengths[i]
		_, _ = out.Write(append(line, '\n')) // Flush reports the error
	}
	if err := out.Flush(); err != nil {
		return itemSplits{}, fmt.Errorf("writing items: %w", err)
	}
	s, size, offset := itemSplits{items: len(items)}, max(1, total/targetTasks), int64(0)
	for i, length := range lengths {
		if i == 0 || s.pieces[len(s.pieces)-1][0][1] >= size {
			s.first = append(s.first, i)
			s.pieces = append(s.pieces, []api.Piece{{offset, 0}})
		}
		s.pieces[len(s.pieces)-1][0][1] += length
		offset += length
	}
	return s, nil
}

// itemsOf returns the range of items whose values a run produced. Later stages only concatenate.
func (s itemSplits) itemsOf(r protocol.TaskRun) (from, to int) {
	i := r.Task.Index
	isSplit := r.Task.Stage == 0 && 0 <= i && i < len(s.first)
	switch {
	case !r.Counts || !isSplit:
		return 0, 0
	case i == len(s.first)-1:
		return s.first[i], s.items
	default:
		return s.first[i], s.first[i+1]
	}
}

// done counts the items that runs have finished.
func (s itemSplits) done(runs []protocol.TaskRun) (items int) {
	for _, r := range runs {
		from, to := s.itemsOf(r)
		items += to - from
	}
	return items
}

// attribute sets the node of each failed item.
func (s itemSplits) attribute(failed api.ItemErrors, runs []protocol.TaskRun) {
	for _, r := range runs {
		from, to := s.itemsOf(r)
		for _, e := range failed {
			if from <= e.Index && e.Index < to {
				e.Node = r.Worker
			}
		}
	}
}

// readValues decodes a job's result, which has a line for each item.
func readValues[Out any](in io.Reader, partial bool) (values []Out, failed api.ItemErrors, err error) {
	lines := bufio.NewReader(in)
	for {
		line, err := lines.ReadBytes('\n')
		if errors.Is(err, io.EOF) && len(line) == 0 {
			return values, failed, nil
		}
		var v Out
		switch {
		case !partial:
			err = json.Unmarshal(line, &v)
		case line[0] == valueMark:
			err = json.Unmarshal(line[1:], &v)
		case line[0] == failureMark:
			var f itemFailure
			err = json.Unmarshal(line[1:], &f)
			failed = append(failed, &api.ItemError{Index: len(values), Text: f.Text, Log: f.Log})
		default:
			err = errors.New("the function does not support partial results")
		}
		if err != nil {
			return nil, nil, fmt.Errorf("decoding a value: %w", err)
		}
		values = append(values, v)
	}
}
