package locate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/job/client"
	"github.com/meshnode/meshnode/internal/core/job/jobquery"
	"github.com/meshnode/meshnode/internal/core/job/rights"
	"github.com/meshnode/meshnode/internal/feature/access/sshserver"
	"github.com/meshnode/meshnode/protocol"
)

// search follows one task through a job and its retries.
type search struct {
	*Finder
	task   string // as in api.TaskRef
	rank   int
	report func(api.JobStatus)

	job     protocol.CID
	retried bool    // job is a retry of the one that the caller named
	target  *target // nil until job has been seen running or waiting
}

// target is the task in one job.
type target struct {
	manifest *protocol.Manifest
	key      protocol.Key
	done     int // the job's finished tasks when this one was last known to be unfinished
}

func (f *Finder) newSearch(ctx context.Context, ref api.TaskRef, report func(api.JobStatus)) (*search, error) {
	job, err := f.Resolve(ctx, ref.Job)
	return &search{Finder: f, task: ref.Task, rank: ref.Rank, report: report, job: job}, err
}

// await polls until the task runs.
func (s *search) await(ctx context.Context) (api.RunningTask, error) {
	began := time.Now()
	for {
		task, err := s.poll(ctx)
		if !errors.Is(err, sshserver.ErrNotRunning) {
			return task, err
		}
		if !lifetime.Sleep(ctx, min(max(minPoll, time.Since(began)/10), maxPoll)) {
			return task, ctx.Err()
		}
	}
}

// poll looks for the task once. It fails with sshserver.ErrNotRunning if a later call may find it.
func (s *search) poll(ctx context.Context) (none api.RunningTask, err error) {
	st, err := s.Jobs.Status(ctx, s.job)
	switch {
	case errors.Is(err, cause.ErrCutOff), client.IsInconclusive(err) && s.isKnown(ctx):
		return none, sshserver.ErrNotRunning
	case err != nil:
		return none, err
	case s.isWholeService(st):
		return s.describeService(ctx, st)
	case st.State.Ended():
		return none, s.followRetry(ctx, st)
	}
	if s.target == nil {
		if s.target, err = s.selectTask(ctx, st); err != nil {
			return none, err
		}
	}
	node, err := s.nodeOf(ctx, st, s.target.key, s.rank)
	if err == nil {
		err = s.checkRelease(ctx, s.job, []peer.ID{node})
	}
	if err == nil {
		m := s.target.manifest
		return api.RunningTask{
			Job: s.job, Name: m.Name, Task: s.target.key.String(), Node: node, NodeName: s.nameOf(node),
			Port: m.Access.Port, Shell: m.Access.Shell, PortOnly: s.RightTo(m) == rights.Port,
			Rank: s.rank, Ranks: m.Ranks.Nodes,
		}, nil
	}
	if s.hasFinished(ctx, st) {
		return none, cause.Reword(api.ErrEnded, fmt.Sprintf("task %s of job %s has ended", s.target.key, s.job))
	}
	if s.report != nil {
		s.report(st)
	}
	return none, err
}

// isKnown reports whether this node has ever seen the job's manifest.
func (s *search) isKnown(ctx context.Context) bool {
	_, err := s.Store.Get(ctx, s.job)
	return err == nil
}

func (s *search) selectTask(ctx context.Context, st api.JobStatus) (*target, error) {
	m, err := s.manifest(ctx, st)
	if err != nil {
		return nil, err
	}
	switch tasks := m.Stages[0].Tasks; {
	case !m.Traits().Scripts:
		return nil, fmt.Errorf("%w: job %s is not a script, and only the jobs of meshnode submit can be entered", api.ErrInput, s.job)
	case s.RightTo(m) == rights.None:
		return nil, s.NotShared(s.job)
	case s.rank != 0 && m.Ranks.Nodes < 2:
		return nil, cause.Reword(api.ErrUnknownTask, fmt.Sprintf("job %s runs on one node, so it has no rank %d", s.job, s.rank))
	case s.rank < 0 || s.rank >= max(1, m.Ranks.Nodes):
		return nil, cause.Reword(api.ErrUnknownTask, fmt.Sprintf("job %s has the ranks 0 to %d, and no rank %d", s.job, m.Ranks.Nodes-1, s.rank))
	case s.task == "" && tasks > 1:
		return nil, cause.Reword(api.ErrUnknownTask, fmt.Sprintf("job %s has %d tasks; select one with --task", s.job, tasks))
	case s.task == "":
		return &target{manifest: m}, nil
	}
	k, err := s.Batch.FindTask(ctx, s.job, s.task)
	if s.retried && errors.Is(err, api.ErrUnknownTask) {
		return nil, cause.Reword(api.ErrEnded, fmt.Sprintf("task %s has ended, and the retry %s does not run it again", s.task, s.job))
	}
	if err != nil {
		return nil, err
	}
	return &target{manifest: m, key: k}, nil
}

// hasFinished reports whether the task of an array has its result, while others go on.
func (s *search) hasFinished(ctx context.Context, st api.JobStatus) bool {
	if st.Done == s.target.done || s.target.manifest.Stages[0].Tasks == 1 {
		return false
	}
	state, err := s.Jobs.State(ctx, s.job)
	if err != nil {
		return false
	}
	runs := s.Jobs.Runs(ctx, state)
	if len(runs) > 0 { // otherwise no coordinator has answered
		s.target.done = st.Done
	}
	return slices.ContainsFunc(runs, func(r protocol.TaskRun) bool { return r.Task == s.target.key && r.Counts })
}

// followRetry moves on to the newest trusted retry of an ended job, and returns sshserver.ErrNotRunning.
// Without such a retry, it returns api.ErrEnded.
func (s *search) followRetry(ctx context.Context, st api.JobStatus) error {
	ended := cause.Reword(api.ErrEnded, fmt.Sprintf("job %s has ended; meshnode job status shows how", s.job))
	if st.State == protocol.StateFailed && st.Error != "" {
		ended = cause.Reword(api.ErrEnded, fmt.Sprintf("job %s has ended with a failure: %s", s.job, st.Error))
	}
	if strings.Contains(s.task, "/") { // a retry renumbers its tasks
		return ended
	}
	list, err := s.Jobs.List(ctx, jobquery.Query{Filter: protocol.JobFilter{RetryOf: s.job}})
	if err != nil {
		return err
	}
	for _, candidate := range list.Jobs {
		if candidate.RetryOf == s.job && s.succeeds(ctx, candidate, st) {
			s.job, s.retried, s.target = candidate.Job, true, nil
			return sshserver.ErrNotRunning
		}
	}
	return cmp.Or(jobquery.CheckNewer(list, st), ended)
}

// succeeds is like rights.Succeeds. It trusts no job whose manifest is unavailable.
func (s *search) succeeds(ctx context.Context, candidate, ended api.JobStatus) bool {
	m, err := s.manifest(ctx, ended)
	if err != nil {
		return false
	}
	next, err := s.manifest(ctx, candidate)
	return err == nil && rights.Succeeds(s.Cluster, next, ended.Job, m)
}
