package batch

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"sort"
	"strconv"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/internal/core/data/unixfs"
	"github.com/meshnode/meshnode/internal/core/task"
	"github.com/meshnode/meshnode/internal/core/task/image"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// command is one command of a job's complete result.
type command struct {
	api.CommandStatus
	task int // its index in the job's stage, or -1 if an earlier job ran it
}

// Commands returns the commands of a job in the order of its complete result.
func (s *Service) Commands(ctx context.Context, id protocol.CID) ([]api.CommandStatus, error) {
	j, err := s.open(ctx, id)
	if err != nil {
		return nil, err
	}
	all, err := s.commands(ctx, j)
	if err != nil {
		return nil, err
	}
	stopped := s.stoppedReports(ctx, j, all)
	out := make([]api.CommandStatus, len(all))
	for i, c := range all {
		if c.State == api.CommandUnfinished {
			c.Stopped = stopped[c.task]
		}
		out[i] = c.CommandStatus
	}
	return out, ctx.Err()
}

// stoppedReports returns the reports with the files of unfinished commands, by task.
func (s *Service) stoppedReports(ctx context.Context, j *job, all []command) map[int]protocol.CID {
	var unfinished []int
	for _, c := range all {
		if c.State == api.CommandUnfinished {
			unfinished = append(unfinished, c.task)
		}
	}
	if len(unfinished) == 0 {
		return nil
	}

	reports := map[int]protocol.CID{}
	for _, r := range s.stoppedRuns(ctx, j) {
		reports[r.Task.Index] = r.Stopped
	}
	waiting := slices.DeleteFunc(unfinished, func(task int) bool { return reports[task].Defined() })
	maps.Copy(reports, s.reportWaiting(ctx, j, waiting))
	return reports
}

// stoppedRuns returns the runs of a job's scripts that were stopped permanently. Of those of one task, the one
// that ran longest comes last.
func (s *Service) stoppedRuns(ctx context.Context, j *job) []protocol.TaskRun {
	if !j.manifest.Traits().Scripts || j.state.State == protocol.StateFinal {
		return nil
	}
	runs := s.Jobs.StoppedRuns(ctx, j.state)
	slices.SortFunc(runs, func(a, b protocol.TaskRun) int { return cmp.Compare(a.Took, b.Took) })
	return runs
}

// commands merges the reports of a job's own tasks with those that it kept from an earlier job.
func (s *Service) commands(ctx context.Context, j *job) ([]command, error) {
	if j.manifest.Schedule.Repeats() {
		return s.scheduledRuns(ctx, j), ctx.Err()
	}
	kept := make([]unixfs.Part, j.stage.Tasks)
	if r := j.manifest.Retry; r != nil {
		var err error
		if kept, err = readKept(ctx, j.get, r.Kept, j.stage.Tasks); err != nil {
			return nil, fmt.Errorf("reading the results that were kept from job %s: %w", r.Job, replica.NotFound(r.Kept, err))
		}
	}
	runs := map[protocol.Key]protocol.TaskRun{}
	for _, r := range s.Jobs.Runs(ctx, j.state) {
		if r.Counts {
			runs[r.Task] = r
		}
	}
	all := make([]command, len(kept))
	var next protocol.Key
	for i, part := range kept {
		c := command{api.CommandStatus{Index: i, State: api.CommandSucceeded, Report: part.CID, Size: part.Size}, -1}
		if !part.CID.Defined() {
			r, finished := runs[next]
			c.task = next.Index
			c.Task = next.String()
			c.Report = r.Result
			c.Size = r.Size
			if !finished {
				c.State = api.CommandUnfinished
			} else if r.Outcome().FailedItems > 0 {
				c.State = api.CommandFailed
			}
			next.Index++
		}
		all[i] = c
	}
	return all, ctx.Err()
}

// Task describes a task, which is given as STAGE/INDEX or as the number of its command.
func (s *Service) Task(ctx context.Context, id protocol.CID, text string) (api.CommandTask, error) {
	j, err := s.open(ctx, id)
	if err != nil {
		return api.CommandTask{}, err
	}
	k, err := s.find(ctx, j, text)
	if err != nil {
		return api.CommandTask{}, err
	}
	m := j.manifest
	env := slices.Concat(s.Submitter.OwnVariables(ctx, m, j.get), task.Env(task.Work{Job: id, Manifest: m, Task: k}))
	t := api.CommandTask{Task: k.String(), Env: env,
		Files: []api.ProgramFile{}, Cores: m.Require.Cores, Script: m.Traits().Scripts, Mounts: m.Require.Mounts}
	if t.Image, err = image.Of(m); err != nil {
		return api.CommandTask{}, err
	}
	for _, f := range j.stage.Steps[0].Files {
		if f.Name == protocol.FileSetName {
			t.FileSet = f.CID
		} else {
			t.Files = append(t.Files, api.ProgramFile(f))
		}
	}
	return t, nil
}

// FindTask resolves a task, which is given as for Task.
func (s *Service) FindTask(ctx context.Context, id protocol.CID, text string) (protocol.Key, error) {
	j, err := s.open(ctx, id)
	if err != nil {
		return protocol.Key{}, err
	}
	return s.find(ctx, j, text)
}

// CancelTask cancels a task, which is given as for Task.
func (s *Service) CancelTask(ctx context.Context, id protocol.CID, text string) error {
	j, err := s.open(ctx, id)
	if err != nil {
		return err
	}
	k, err := s.find(ctx, j, text)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(s.Jobs.Runs(ctx, j.state), func(r protocol.TaskRun) bool { return r.Task == k && r.Counts }) {
		return cause.Reword(api.ErrEnded, fmt.Sprintf("task %s has already ended", text))
	}
	return s.Jobs.Withdraw(ctx, id, k)
}

// TaskInput writes a task's input to w: its command, followed by its files and its standard input.
func (s *Service) TaskInput(ctx context.Context, id protocol.CID, text string, w io.Writer) error {
	j, err := s.open(ctx, id)
	if err != nil {
		return err
	}
	k, err := s.find(ctx, j, text)
	if err != nil {
		return err
	}
	split, err := j.split(ctx, k.Index)
	if err != nil {
		return err
	}
	r := j.splits.Open(ctx, j.get, split)
	defer r.Close()
	_, err = io.Copy(w, r)
	return err
}

// find resolves STAGE/INDEX, or the number of a command, which is the index of an array's task.
func (j *job) find(ctx context.Context, text string) (protocol.Key, error) {
	if stage, index, ok := strings.Cut(text, "/"); ok {
		i, err := strconv.Atoi(index)
		validStage := stage == "0" || stage == j.stage.Name
		validIndex := err == nil && i >= 0 && i < j.stage.Tasks
		if !validStage || !validIndex {
			return protocol.Key{}, fmt.Errorf("%w: %q; the job's commands are the tasks 0/0 to 0/%d", api.ErrUnknownTask, text, j.stage.Tasks-1)
		}
		return protocol.Key{Index: i}, nil
	}
	number, err := strconv.Atoi(text)
	if err != nil {
		return protocol.Key{}, fmt.Errorf("%w: %q is neither a number nor STAGE/INDEX", api.ErrUnknownTask, text)
	}
	numberOf := func(i int) int {
		in, failed := j.input(ctx, i)
		if failed != nil {
			err = failed
			return number
		}
		return in.command.Seq
	}
	i := sort.Search(j.stage.Tasks, func(i int) bool { return numberOf(i) >= number }) // the numbers ascend
	if err == nil && (i == j.stage.Tasks || numberOf(i) != number) {
		err = fmt.Errorf("%w: the job has no command %d; the first is %d, and the last %d", api.ErrUnknownTask, number, numberOf(0), numberOf(j.stage.Tasks-1))
	}
	return protocol.Key{Index: i}, err
}

// input is the input of a task.
type input struct {
	command *shellcmd.Command
	header  int64 // the encoded size of command, which the files and standard input follow
	ranges  []protocol.Range
}

func (j *job) split(ctx context.Context, index int) (storage.Split, error) {
	split, err := j.splits.Find(ctx, j.get, j.stage.Splits, j.manifest.SplitOf(protocol.Key{Index: index}))
	return split, replica.NotFound(j.stage.Splits, err)
}

// input reads a task's command.
func (j *job) input(ctx context.Context, index int) (*input, error) {
	split, err := j.split(ctx, index)
	if err != nil {
		return nil, err
	}
	ranges := split.Ranges
	if len(ranges) == 0 || slices.ContainsFunc(ranges, func(r protocol.Range) bool { return r.File != ranges[0].File }) {
		return nil, fmt.Errorf("%w: task 0/%d does not read a command from one file", api.ErrInput, index)
	}
	r := j.splits.Open(ctx, j.get, split)
	defer r.Close()
	counted := &io.LimitedReader{R: r, N: protocol.MaxBytes}
	buffered := bufio.NewReader(counted)
	e, err := shellcmd.Read(buffered)
	if err != nil {
		return nil, fmt.Errorf("reading the command of task 0/%d: %w", index, replica.NotFound(ranges[0].File, err))
	}
	return &input{e, protocol.MaxBytes - counted.N - int64(buffered.Buffered()), ranges}, nil
}
