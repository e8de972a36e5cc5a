package batch

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

// Names of a schedule's runs, besides their numbers.
const (
	latestRun = "latest" // the last one that has ended
	nextRun   = "next"   // the first whose time has not come
)

// ScheduledRuns is like Commands for a schedule whose state the caller has.
func (s *Service) ScheduledRuns(ctx context.Context, st protocol.JobState) (runs []api.CommandStatus, err error) {
	m, err := s.Replicas.Manifest(ctx, st.Job, s.Cluster.Sources(st.Stewards))
	if err != nil {
		return nil, err
	}
	for _, c := range s.scheduledRuns(ctx, &job{state: st, manifest: m}) {
		runs = append(runs, c.CommandStatus)
	}
	return runs, nil
}

// scheduledRuns returns the runs of a schedule whose time has come, without those that it has dropped.
func (s *Service) scheduledRuns(ctx context.Context, j *job) []command {
	starts, progress := j.manifest.Schedule.Starts(), j.state.Schedule
	ended := map[int]protocol.TaskRun{}
	due := min(progress.Due, len(starts))
	for _, r := range s.Jobs.Runs(ctx, j.state) {
		hasFailed := r.Failed != "" && !r.Withdrawn
		if r.Counts || hasFailed && !ended[r.Task.Index].Counts {
			ended[r.Task.Index] = r
		}
	}
	var all []command
	for i := progress.Dropped.Before; i < due; i++ {
		r, hasEnded := ended[i]
		c := api.CommandStatus{
			Index: i, Task: protocol.Key{Index: i}.String(), Scheduled: time.Unix(starts[i], 0).UTC(),
			Report: r.Result, Size: r.Size, Worker: r.Worker, Took: r.Took,
		}
		switch {
		case r.Counts && r.Outcome().FailedItems == 0:
			c.State = api.CommandSucceeded
		case !r.Counts && slices.Contains(progress.Open, i):
			c.State = api.CommandUnfinished
		case hasEnded:
			c.State = api.CommandFailed
		default:
			c.State = api.CommandSkipped
		}
		all = append(all, command{c, i})
	}
	return all
}

// findRun resolves the name of a schedule's run: its number, 0/NUMBER, latest or next.
func (s *Service) findRun(ctx context.Context, j *job, text string) (protocol.Key, error) {
	progress := j.state.Schedule
	switch text {
	case nextRun:
		at, found := slices.BinarySearch(j.manifest.Schedule.Starts(), progress.Next.Unix())
		if !found {
			return protocol.Key{}, fmt.Errorf("%w: the schedule has no further run", api.ErrUnknownTask)
		}
		return protocol.Key{Index: at}, nil
	case latestRun:
		for _, c := range slices.Backward(s.scheduledRuns(ctx, j)) {
			if c.State == api.CommandSucceeded || c.State == api.CommandFailed {
				return protocol.Key{Index: c.Index}, nil
			}
		}
		return protocol.Key{}, fmt.Errorf("%w: no run of the schedule has ended yet", api.ErrUnknownTask)
	}
	run, err := strconv.Atoi(strings.TrimPrefix(strings.TrimPrefix(text, j.stage.Name+"/"), "0/"))
	switch {
	case err != nil || run < 0 || run >= j.stage.Tasks:
		return protocol.Key{}, fmt.Errorf("%w: %q; the schedule's runs are 0 to %d, latest and next", api.ErrUnknownTask, text, j.stage.Tasks-1)
	case run < progress.Dropped.Before:
		return protocol.Key{}, fmt.Errorf("%w: run %d was dropped, because the schedule keeps only its last %d; the oldest is run %d",
			api.ErrUnknownTask, run, j.manifest.Schedule.Keep, progress.Dropped.Before)
	}
	return protocol.Key{Index: run}, nil
}

// find resolves the name of a task of any job of commands.
func (s *Service) find(ctx context.Context, j *job, text string) (protocol.Key, error) {
	if j.manifest.Schedule.Repeats() {
		return s.findRun(ctx, j, text)
	}
	return j.find(ctx, text)
}

// inheritable returns the commands of a dependency whose files a script gets. Of a schedule, that is the
// latest run with a report. Of a job without a result, they are the scripts that have finished.
//
// The dependency has ended. If its state says otherwise, that is outdated, and every command needs a report.
func (s *Service) inheritable(ctx context.Context, j *job) ([]command, error) {
	state, repeats := j.state.State, j.manifest.Schedule.Repeats()
	keepsFinished := j.manifest.Traits().Retention != protocol.KeepNone && !j.state.Freed
	switch {
	case repeats && !state.Ended():
		return nil, errors.New("no live node knows the schedule's last run")
	case endedWithoutResult(j.state) && !keepsFinished:
		return nil, nil
	case !endedWithoutResult(j.state) && !repeats:
		return s.commands(ctx, j)
	}
	all, err := s.commands(ctx, j)
	all = slices.DeleteFunc(all, func(c command) bool { return !c.Report.Defined() })
	if repeats {
		all = all[max(0, len(all)-1):]
	}
	return all, err
}

func endedWithoutResult(st protocol.JobState) bool {
	return st.State.Ended() && st.State != protocol.StateFinal
}

// endedDependencies returns the dependencies of j, without those that are still open. It can have such only
// if it has failed or was canceled while it waited.
func (s *Service) endedDependencies(ctx context.Context, j *job) []protocol.CID {
	if !endedWithoutResult(j.state) {
		return j.manifest.After
	}
	return slices.DeleteFunc(slices.Clone(j.manifest.After), func(id protocol.CID) bool {
		st, err := s.Jobs.State(ctx, id)
		return err == nil && !st.State.Ended()
	})
}

// conditionsFor returns the conditions that a manifest has on some of its dependencies.
func conditionsFor(m *protocol.Manifest, jobs []protocol.CID) (conditions []protocol.Condition) {
	if len(m.Conditions) == 0 {
		return nil
	}
	for _, job := range jobs {
		conditions = append(conditions, m.ConditionOf(job))
	}
	return conditions
}
