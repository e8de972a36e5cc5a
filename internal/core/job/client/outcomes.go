package client

import (
	"context"
	"slices"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/core/job/jobquery"
	"github.com/meshnode/meshnode/protocol"
)

// A job's failure may be voided after a retry or a dependent has started because of it. Nothing records which
// outcome those saw, and clocks cannot tell. Their own conditions can: a job that ran only after a failure must
// have seen one.

const (
	// maxLaterJobs bounds the newest jobs among which the retries and dependents of a job are sought.
	maxLaterJobs = 1000
	// outcomesWait bounds the search, which may need manifests and jobs that are out of reach.
	outcomesWait = 5 * time.Second
)

// ChangedOutcomes returns the links from a job to earlier ones whose outcome has changed since it started, and then
// those from later jobs to it. It leaves out the jobs that are out of reach.
func (c *Client) ChangedOutcomes(ctx context.Context, job protocol.CID) ([]api.ChangedOutcome, error) {
	s, err := c.State(ctx, job)
	if err != nil {
		return nil, err
	}
	search, cancel := context.WithTimeout(ctx, outcomesWait)
	defer cancel()

	out := append([]api.ChangedOutcome{}, c.changedBefore(search, s)...)
	if c.hasLostFailure(search, s) {
		out = append(out, c.startedAfter(search, s)...)
	}
	return out, ctx.Err()
}

// changedBefore returns the links from a job to earlier ones.
func (c *Client) changedBefore(ctx context.Context, s protocol.JobState) []api.ChangedOutcome {
	triggers := c.triggersOf(ctx, s)
	links := make([]api.ChangedOutcome, len(triggers))
	fanout.Each(parallelFetches, triggers, func(i int, t trigger) {
		earlier, err := c.State(ctx, t.job)
		if err != nil {
			return
		}
		links[i] = t.link(s, earlier, c.hasLostFailure(ctx, earlier))
	})
	return slices.DeleteFunc(links, isNoLink)
}

// startedAfter returns the links from later jobs to one that has lost a failure.
func (c *Client) startedAfter(ctx context.Context, earlier protocol.JobState) []api.ChangedOutcome {
	jobs := c.lister.find(ctx, jobquery.Query{Limit: maxLaterJobs}, new(api.JobList)).found.sorted()
	jobs = jobs[:min(len(jobs), maxLaterJobs)]

	links := make([]api.ChangedOutcome, len(jobs))
	fanout.Each(parallelFetches, jobs, func(i int, later *protocol.JobState) {
		if later.Removal != nil {
			return
		}
		triggers := c.triggersOf(ctx, *later)
		if at := slices.IndexFunc(triggers, func(t trigger) bool { return t.job == earlier.Job }); at >= 0 {
			links[i] = triggers[at].link(*later, earlier, true)
		}
	})
	return slices.DeleteFunc(links, isNoLink)
}

func isNoLink(link api.ChangedOutcome) bool { return !link.Job.Defined() }

// hasLostFailure reports whether a job was reopened, or has a failed run that another one has outranked.
func (c *Client) hasLostFailure(ctx context.Context, s protocol.JobState) bool {
	isLost := func(r protocol.TaskRun) bool { return isDiscarded(r, s.Mode) && r.Outcome().FailedItems > 0 }
	return s.Epoch > 0 || s.Rivals > 0 && slices.ContainsFunc(c.Runs(ctx, s), isLost)
}

// trigger is an earlier job whose outcome has let another one start.
type trigger struct {
	job       protocol.CID
	retry     bool
	condition protocol.Condition // of a dependent
}

// triggersOf returns the triggers of a job. Only a script can wait for anything but a success.
func (c *Client) triggersOf(ctx context.Context, s protocol.JobState) (out []trigger) {
	if s.RetryOf.Defined() {
		out = append(out, trigger{job: s.RetryOf, retry: true})
	}
	hasStarted := s.Executions > 0 || s.Running > 0
	if !s.Policy.Script || !hasStarted {
		return out
	}

	m, err := c.manifest(ctx, s)
	if err != nil {
		c.log.Debug("failed to read a job's dependencies", "job", s.Job, "error", err)
		return out
	}
	for _, job := range m.After {
		out = append(out, trigger{job: job, condition: m.ConditionOf(job)})
	}
	return out
}

// link returns the link from a job to its trigger, or the zero value if the trigger's state still explains why
// the job has started.
func (t trigger) link(later, earlier protocol.JobState, hasLostFailure bool) api.ChangedOutcome {
	link := api.ChangedOutcome{Job: later.Job, Name: later.Name, Earlier: earlier.Job, EarlierName: earlier.Name, Retry: t.retry}
	isFinal := earlier.State == protocol.StateFinal
	hasAllResults := earlier.Done == earlier.Total // otherwise Unwell may be too low

	var changed bool
	switch {
	case !t.retry && t.condition == protocol.AfterSuccess:
	case !earlier.State.Ended(): // unless it was reopened, the nodes in reach have merely missed its end
		changed = earlier.Epoch > 0
	case !isFinal || !hasAllResults:
	case t.retry:
		changed = later.Parts > earlier.Unwell
	case t.condition == protocol.AfterAny:
		changed = earlier.Unwell == 0 && hasLostFailure
		link.Uncertain = true
	default:
		changed = earlier.Unwell == 0
	}
	if !changed {
		return api.ChangedOutcome{}
	}
	return link
}
