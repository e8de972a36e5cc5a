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
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/pool/value"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// targetTasks is the approximate number of tasks in the job of a map.
	targetTasks = 64
	// cancelWait bounds the cancellation of a job whose caller has given up.
	cancelWait = 5 * time.Second
)

// byJob ends the remaining items with a job, or returns the error that ends the map.
func (m *mapping[In, Out]) byJob(ctx context.Context) error {
	file, err := os.CreateTemp(m.mesh.Scratch, "items-")
	if err != nil {
		return fmt.Errorf("creating a temporary file: %w", err)
	}
	defer os.Remove(file.Name())
	indexes, lengths, err := m.writeRemaining(file)
	if err := cmp.Or(err, file.Close()); err != nil || len(indexes) == 0 {
		m.report(m.done)
		return err
	}

	splits := divide(lengths)
	st, err := m.mesh.run(ctx, m.jobSpec(file.Name(), splits), func(st api.JobStatus) {
		if m.o.Progress != nil && st.Done > 0 {
			m.report(m.done + splits.done(m.mesh.runs(ctx, st)))
		}
	})
	if err != nil {
		return err
	}
	if failed := m.mesh.FailedItem(ctx, st); failed != nil && failed.Index < len(indexes) {
		failed.Index = indexes[failed.Index]
		return failed
	}
	return m.readResult(ctx, st, indexes, splits)
}

func (m *mapping[In, Out]) jobSpec(input string, splits itemSplits) api.JobSpec {
	args := jobArgs{First: splits.first, Limit: m.o.Limit, Partial: m.o.Partial}
	return api.JobSpec{
		Name: m.name, Require: m.o.Require, Policy: protocol.Policy{Tries: m.o.Tries},
		Stages: []api.StageSpec{{
			Name: "map", Kind: protocol.MapStage, Inputs: []string{input}, Pieces: splits.pieces,
			Steps: []api.ProgramSpec{{Kind: protocol.Func, Func: m.name, Args: args.encode()}},
		}},
	}
}

// writeRemaining writes a line for each item that has not ended. It returns their indexes and the lengths of the lines.
func (m *mapping[In, Out]) writeRemaining(w io.Writer) (indexes []int, lengths []int64, err error) {
	out := bufio.NewWriter(w)
	for i, item := range m.items {
		if m.ended[i] {
			continue
		}
		line, err := value.Encode(m.o.Format, item)
		if err != nil {
			if err := m.fail(unsent(i, err)); err != nil {
				return nil, nil, err
			}
			continue
		}
		indexes = append(indexes, i)
		lengths = append(lengths, int64(len(line))+1)
		_, _ = out.Write(append(line, '\n')) // Flush reports the error
	}
	if err := out.Flush(); err != nil {
		return nil, nil, fmt.Errorf("writing items: %w", err)
	}
	return indexes, lengths, nil
}

// readResult ends the items of a job that has ended.
func (m *mapping[In, Out]) readResult(ctx context.Context, st api.JobStatus, indexes []int, splits itemSplits) error {
	var result bytes.Buffer
	if _, err := m.mesh.Jobs.Result(ctx, st.Job, &result); err != nil {
		return err
	}
	values, failed, err := readValues[Out](&result, m.o.Format, m.o.Partial)
	if err == nil && len(values) != len(indexes) {
		err = fmt.Errorf("got %d values for %d items", len(values), len(indexes))
	}
	if err != nil {
		return fmt.Errorf("%w: %w; the function %q must be made by MapFunc, from the same types", api.ErrJobFailed, err, m.name)
	}

	if len(failed) > 0 {
		splits.attribute(failed, m.mesh.runs(ctx, st))
	}
	for i, v := range values {
		m.set(indexes[i], v)
	}
	for _, f := range failed {
		f.Index = indexes[f.Index]
	}
	m.failed = append(m.failed, failed...)
	m.report(m.done)
	return nil
}

// run submits a job and waits for it. It cancels the job if ctx is canceled.
func (m *Mesh) run(ctx context.Context, spec api.JobSpec, report func(api.JobStatus)) (st api.JobStatus, err error) {
	job, err := m.Submit(ctx, spec, nil)
	if err == nil {
		st, err = m.Jobs.Wait(ctx, job, report)
	}
	if err != nil && ctx.Err() != nil && job.Defined() { // it may have started although Submit failed
		m.Abandon(ctx, job)
	}
	return st, err
}

// Abandon cancels a job whose caller has given up, although ctx is canceled.
func (m *Mesh) Abandon(ctx context.Context, job protocol.CID) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cancelWait)
	defer cancel()
	if err := m.Jobs.Cancel(ctx, job); err != nil && !errors.Is(err, api.ErrEnded) && m.Group.Err() == nil {
		m.Logger.Warn("failed to cancel an abandoned job", "job", job, "error", err)
	}
}

func (m *Mesh) runs(ctx context.Context, st api.JobStatus) []protocol.TaskRun {
	return m.Jobs.Runs(ctx, protocol.JobState{Job: st.Job, Region: st.Region})
}

// FailedItem returns the item on which a job has failed. It returns nil if the job has not, or if no run names
// an item, as when the function could not start or its task timed out.
func (m *Mesh) FailedItem(ctx context.Context, st api.JobStatus) *api.ItemError {
	return m.blamedItem(ctx, st, itemOf)
}

// FailedCall is like FailedItem for a job of one item, which is also to blame if its task has timed out.
func (m *Mesh) FailedCall(ctx context.Context, st api.JobStatus) *api.ItemError {
	return m.blamedItem(ctx, st, func(r protocol.TaskRun) *protocol.FailedItem {
		if item := itemOf(r); item != nil || r.Task.Stage != 0 || !strings.Contains(st.Error, reasonOf(r)) {
			return item
		}
		return &protocol.FailedItem{Text: reasonOf(r)}
	})
}

// blamedItem returns the first item that blamed finds in the last failures of a job.
func (m *Mesh) blamedItem(ctx context.Context, st api.JobStatus, blamed func(protocol.TaskRun) *protocol.FailedItem) *api.ItemError {
	if st.State != protocol.StateFailed {
		return nil
	}
	runs := m.runs(ctx, st)
	succeeded := map[protocol.Key]bool{}
	for _, r := range runs {
		succeeded[r.Task] = succeeded[r.Task] || r.Failed == ""
	}
	runs = slices.DeleteFunc(runs, func(r protocol.TaskRun) bool { return succeeded[r.Task] || r.Failed == "" })

	// Attempts may fail in different ways, and the job's error quotes the last one.
	isQuoted := func(r protocol.TaskRun) bool { return strings.Contains(st.Error, reasonOf(r)) }
	if slices.ContainsFunc(runs, isQuoted) {
		runs = slices.DeleteFunc(runs, func(r protocol.TaskRun) bool { return !isQuoted(r) })
	}
	for _, r := range runs { // in the order of tasks, and therefore of items
		if item := blamed(r); item != nil {
			return &api.ItemError{Index: item.Index, Node: r.Worker, Text: item.Text, Log: m.Jobs.Log(ctx, r)}
		}
	}
	return nil
}

var taskName = regexp.MustCompile(`^map task \d+/\d+: `)

// reasonOf returns why a run has failed, as the error of its job would quote it.
func reasonOf(r protocol.TaskRun) string { return taskName.ReplaceAllString(r.Failed, "") }

// ErrorOf returns the error of the function in a failed run.
func ErrorOf(r protocol.TaskRun) string {
	if item := itemOf(r); item != nil {
		return item.Text
	}
	return cmp.Or(r.Why, reasonOf(r))
}

// releasedItemError is the form in which releases before 0.2.0 stored a run's failed item: as part of
// its error.
var releasedItemError = regexp.MustCompile(
	`(?s)^(?:map task \d+/\d+: )?(?:returned an error: |(panicked: ))item (\d{1,9}): (.*)$`)

// itemOf returns the item on which a run failed, or nil.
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

// divide divides lines of the given lengths into splits of similar size.
func divide(lengths []int64) itemSplits {
	var total, offset int64
	for _, length := range lengths {
		total += length
	}
	s, size := itemSplits{items: len(lengths)}, max(1, total/targetTasks)
	for i, length := range lengths {
		if i == 0 || s.pieces[len(s.pieces)-1][0][1] >= size {
			s.first = append(s.first, i)
			s.pieces = append(s.pieces, []api.Piece{{offset, 0}})
		}
		s.pieces[len(s.pieces)-1][0][1] += length
		offset += length
	}
	return s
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
func readValues[Out any](in io.Reader, f value.Format, partial bool) (values []Out, failed api.ItemErrors, err error) {
	lines := bufio.NewReader(in)
	for {
		line, err := lines.ReadBytes('\n')
		if errors.Is(err, io.EOF) && len(line) == 0 {
			return values, failed, nil
		}
		var v Out
		switch {
		case !partial:
			v, err = value.Decode[Out](f, line)
		case line[0] == valueMark:
			v, err = value.Decode[Out](f, line[1:])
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
