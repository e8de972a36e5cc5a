package top

import (
	"context"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/core/job/overview"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// failureShown is how long a job with a failure stays on the screen after it has ended.
	failureShown = 10 * time.Minute
	// maxFailedJobs bounds the jobs whose failed commands are fetched.
	maxFailedJobs = 5
	// failuresTimeout bounds the time that a refresh spends on them.
	failuresTimeout = 2 * time.Second
)

// current reports whether a job is running, or has just ended with a failure.
func current(j api.JobStatus, now time.Time) bool {
	if !j.State.Ended() {
		return true
	}
	failed := overview.HasFailures(j) || j.State == protocol.StateFailed
	return failed && j.Finished != nil && now.Sub(*j.Finished) < failureShown
}

// listJobs returns the newest limit jobs, and the older ones that are current. A long job thus stays on the screen
// when it fails.
func listJobs(
	ctx context.Context, find func(context.Context, api.JobQuery) (api.JobList, error), limit int, now time.Time,
) (api.JobList, error) {
	list, err := find(ctx, api.JobQuery{Limit: limit, AllOpen: true, SkipBacklog: limit > 0})
	if err != nil || list.Older == 0 {
		return list, err
	}
	failed, err := find(ctx, api.JobQuery{Limit: limit, States: []string{"failed"}, Since: now.Add(-failureShown)})
	if err != nil {
		return list, err
	}

	listed := map[protocol.CID]bool{}
	for _, j := range list.Jobs {
		listed[j.Job] = true
	}
	for _, j := range failed.Jobs {
		if !listed[j.Job] {
			list.Jobs = append(list.Jobs, j)
			list.Older--
		}
	}
	return list, nil
}

// fetchFailures describes the failed commands or items of the newest jobs that have any. It asks only
// about jobs whose list in known is incomplete.
func fetchFailures(
	ctx context.Context, ask func(context.Context, protocol.CID) ([]api.CommandFailure, error), jobs []api.JobStatus, known map[string][]api.CommandFailure,
) map[string][]api.CommandFailure {
	ctx, cancel := context.WithTimeout(ctx, failuresTimeout)
	defer cancel()
	all := map[string][]api.CommandFailure{}
	for _, j := range jobs {
		if !overview.HasFailures(j) || len(all) == maxFailedJobs {
			continue
		}
		list := known[j.Job.String()]
		if overview.LacksFailures(j, list) {
			if fresh, err := ask(ctx, j.Job); err == nil { // otherwise the job's state still has their number
				list = fresh
			}
		}
		all[j.Job.String()] = render.NonNil(list)
	}
	return all
}

// addLeftOut adds the omissions of the newest failed jobs that are on the screen, as far as they arrive in time.
func addLeftOut(ctx context.Context, ask func(context.Context, protocol.CID) (api.JobStatus, error), jobs []api.JobStatus, now time.Time) {
	ctx, cancel := context.WithTimeout(ctx, failuresTimeout)
	defer cancel()
	asked := 0
	for i, j := range jobs {
		if !overview.NeedsLeftOut(j) || !current(j, now) || asked == maxFailedJobs {
			continue
		}
		asked++
		if st, err := ask(ctx, j.Job); err == nil {
			jobs[i].LeftOut = st.LeftOut
		}
	}
}
