package webui

import (
	"context"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/job/overview"
)

const (
	// activityInterval is the minimum interval between two queries to all members.
	activityInterval = 2 * time.Second
	// failuresInterval is the minimum interval between two queries for a job's failed commands.
	failuresInterval = 2 * time.Second
	// maxFailedJobs limits the jobs whose failed commands the overview lists.
	maxFailedJobs = 3
)

// addActivity adds pools, ports, the load of machines and the newest failed commands to v.
func (s *server) addActivity(ctx context.Context, v *meshView) {
	v.Activity = s.activity.recent(ctx, s.querier)
	v.Forwards = overview.Viewer{Owner: v.Status.Owner(), Program: s.node.Program()}.Forwards(v.Jobs, v.Ports)
	v.Failures = map[string][]api.CommandFailure{}
	for _, j := range v.Jobs {
		if overview.HasFailures(j) && len(v.Failures) < maxFailedJobs {
			v.Failures[j.Job.String()] = s.records.of(j.Job).failedCommands(ctx, s.querier, j)
		}
	}
}

// scriptView describes a job that is a single script.
type scriptView struct {
	Phase string `json:"phase"`
	overview.Script
}

// scripts describes the single scripts among jobs, by job. It does not wait for the node.
func (s *server) scripts(ctx context.Context, jobs []api.JobStatus) map[string]*scriptView {
	views := map[string]*scriptView{}
	for _, j := range jobs {
		if overview.IsOneScript(j) {
			views[j.Job.String()] = &scriptView{Phase: overview.Phase(j)}
		}
	}

	now, cancel := context.WithCancel(ctx)
	cancel()
	for _, job := range overview.Watched(jobs) {
		views[job.String()].Script = s.records.of(job).script.recent(now, s.querier)
	}
	return views
}

// failedCommands describes the first of a job's failed commands or items. It queries the node only
// while some are missing.
func (r *record) failedCommands(ctx context.Context, a *querier, j api.JobStatus) []api.CommandFailure {
	if known := r.failures.peek(); !overview.LacksFailures(j, known) {
		return known
	}
	return r.failures.recent(ctx, a)
}

// peek returns the value without refreshing it.
func (w *cached[T]) peek() T {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.value
}

// recent is like latest, but waits only for the first query, so that a member that hangs does not
// slow down the page.
func (w *cached[T]) recent(ctx context.Context, a *querier) T {
	w.mu.Lock()
	first := w.began.IsZero()
	w.mu.Unlock()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if !first {
		cancel()
	}
	value, _, _ := w.latest(ctx, a) // after an error, the previous value stays
	return value
}
