package client

import (
	"cmp"
	"context"
	"slices"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/job/ledger"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
)

// A task may have several runs, of which at most one counts. This file lists them all, and tells them apart.

// ListRuns returns the runs of a job's tasks, ended or not, in task order. It leaves out the tasks that only
// concatenate results.
func (c *Client) ListRuns(ctx context.Context, job protocol.CID) ([]api.JobRun, error) {
	s, err := c.State(ctx, job)
	if err != nil {
		return nil, err
	}
	m, err := c.manifest(ctx, s)
	if err != nil {
		return nil, err
	}

	live := c.liveRuns(ctx, s) // first, so that a run which ends meanwhile is not missed
	return listRuns(m, c.Runs(ctx, s), live, s.Silent), ctx.Err()
}

// listRuns combines the ended and the live runs of a job. Confirmed are the silent runs that its active coordinator
// reports. To a standby, a run that was stopped seems silent until its claim expires.
func listRuns(m *protocol.Manifest, ended []protocol.TaskRun, live, confirmed []protocol.LiveRun) []api.JobRun {
	byTask := map[protocol.Key][]api.JobRun{}
	var tasks []protocol.Key
	add := func(k protocol.Key, run api.JobRun) {
		if ledger.HasTask(m, k) && m.Stages[k.Stage].Kind != protocol.ConcatStage && validPeerID(run.Worker) {
			byTask[k] = append(byTask[k], run)
			tasks = append(tasks, k)
		}
	}

	for _, r := range ended {
		add(r.Task, endedRunOf(r))
	}
	for _, r := range live {
		doubtful := !r.SilentSince.IsZero() && !slices.Contains(confirmed, r)
		hasEnded := func(run api.JobRun) bool { return run.Worker == r.Worker && (run.Counts || doubtful) }
		if !slices.ContainsFunc(byTask[r.Task], hasEnded) {
			add(r.Task, liveRunOf(r))
		}
	}

	slices.SortFunc(tasks, protocol.Key.Compare)
	out := []api.JobRun{}
	for _, k := range slices.Compact(tasks) {
		out = append(out, byTask[k]...)
	}
	return out
}

// liveRuns returns the runs that a job's coordinators know to be going.
func (c *Client) liveRuns(ctx context.Context, s protocol.JobState) []protocol.LiveRun {
	if s.State.Ended() {
		return nil
	}
	onlyLive := &protocol.JobRef{Job: s.Job, From: protocol.MaxTasks - 1, Live: true}
	hasRuns := func(a *protocol.RunsAnswer) bool { return len(a.Live) > 0 }
	all := slices.Clone(s.Silent) // the active coordinator knows best when those are repeated
	for _, a := range cluster.AskAll(ctx, c.cluster, c.finder.coordinatorsOf(s), protocol.RunsCall, onlyLive, rpc.CallWait, hasRuns) {
		all = append(all, a.Live...)
	}
	return distinctLiveRuns(all)
}

// distinctLiveRuns keeps the first view of each run, unless that is silent and a later one is not.
func distinctLiveRuns(views []protocol.LiveRun) (out []protocol.LiveRun) {
	index := map[taskOn]int{}
	for _, r := range views {
		k := taskOn{r.Task, r.Worker}
		at, known := index[k]
		switch {
		case !known:
			index[k] = len(out)
			out = append(out, r)
		case r.SilentSince.IsZero() && !out[at].SilentSince.IsZero():
			out[at] = r
		}
	}
	return out
}

func liveRunOf(r protocol.LiveRun) api.JobRun {
	run := api.JobRun{Task: r.Task.String(), Worker: r.Worker, State: api.RunRunning, Took: r.Took}
	if !r.SilentSince.IsZero() {
		run.State = api.RunSilent
		run.SilentSince = r.SilentSince.UTC()
		run.RepeatAt = r.RepeatAt.UTC()
	}
	return run
}

// silentRunsOf returns the silent runs in a job's state.
func silentRunsOf(s protocol.JobState) (out []api.JobRun) {
	for _, r := range s.Silent {
		if validPeerID(r.Worker) {
			out = append(out, liveRunOf(r))
		}
	}
	return out
}

func endedRunOf(r protocol.TaskRun) api.JobRun {
	run := api.JobRun{
		Task: r.Task.String(), Worker: r.Worker, Took: r.Took, Counts: r.Counts,
		Reason: cmp.Or(r.Failed, r.Interrupted), Result: cmp.Or(r.Result, r.Left, r.Stopped),
	}
	switch {
	case r.Superseded:
		run.State = api.RunSuperseded
	case r.Interrupted != "":
		run.State = api.RunInterrupted
	case hasFailed(r):
		run.State = api.RunFailed
	default:
		run.State = api.RunSucceeded
	}
	return run
}

// hasFailed reports whether a run has failed, or a command or an item in it.
func hasFailed(r protocol.TaskRun) bool { return r.Failed != "" || r.Outcome().FailedItems > 0 }

// isDiscarded reports whether a run was stopped in favor of another, or has a result that is not its task's. In
// a strict job, a further result usually confirms the first.
func isDiscarded(r protocol.TaskRun, mode protocol.Mode) bool {
	return r.Superseded || r.Result.Defined() && !r.Counts && mode != protocol.Strict
}

// withSuccesses returns a coordinator's runs with the successes that only others know, in place of the failures
// that those outrank. The coordinators differ like that for a moment after a partition.
func withSuccesses(runs []protocol.TaskRun, others [][]protocol.TaskRun) []protocol.TaskRun {
	failures := map[protocol.Key]int{} // the index of each that counts
	for i, r := range runs {
		if r.Counts && hasFailed(r) {
			failures[r.Task] = i
		}
	}
	if len(failures) == 0 {
		return runs
	}

	known := map[protocol.CID]bool{} // a known success that does not count is lost
	for _, r := range runs {
		known[r.Result] = true
	}
	out := slices.Clone(runs)
	for _, r := range slices.Concat(others...) {
		at, failed := failures[r.Task]
		if failed && r.Counts && !hasFailed(r) && !known[r.Result] {
			out[at].Counts = false
			out = append(out, r)
			delete(failures, r.Task)
		}
	}
	slices.SortStableFunc(out, func(a, b protocol.TaskRun) int { return a.Task.Compare(b.Task) })
	return out
}
