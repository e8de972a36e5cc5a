package node

import (
	"context"
	"io"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/job/jobquery"
	"github.com/meshnode/meshnode/internal/core/job/runnable"
	"github.com/meshnode/meshnode/protocol"
)

// Submit stores and replicates a job's programs and inputs, and hands the job to its coordinators.
// When it returns, the job no longer needs this node, unless the spec says that it is attached. It
// fails with ErrInput, ErrNoCapableNode and ErrOldMembers.
func (n *Node) Submit(ctx context.Context, spec JobSpec, progress Progress) (protocol.CID, error) {
	return n.core.Submit.Submit(ctx, spec, progress)
}

// Detach returns when an attached job of this node no longer reads its local input files, so that they
// may change. The node then commits the job without further delay. Detach does nothing for other jobs.
func (n *Node) Detach(ctx context.Context, job protocol.CID) error {
	return n.core.Submit.EarlyJobs.Detach(ctx, job)
}

// Plan prepares a job as Submit does, including its inputs, and describes it without submitting it.
// It fails as Submit does, except that a job that no live node can run still has a plan.
func (n *Node) Plan(ctx context.Context, spec JobSpec, progress Progress) (Plan, error) {
	return n.core.Submit.Plan(ctx, spec, progress)
}

// Jobs returns the jobs that live members in all regions know, newest first. If they are too many for one
// list, it returns the newest and ErrInput. If so many nodes are missing that a job may be too, it returns the others
// and ErrUnreachable.
func (n *Node) Jobs(ctx context.Context) ([]JobStatus, error) { return n.RecentJobs(ctx, 0) }

// RecentJobs is like Jobs, but returns only the newest limit jobs, at a cost that does not depend on
// the rest. A limit of 0 returns all jobs.
func (n *Node) RecentJobs(ctx context.Context, limit int) ([]JobStatus, error) {
	list, err := n.FindJobs(ctx, JobQuery{Limit: limit})
	if err != nil {
		return nil, err
	}
	return list.Jobs, jobquery.CheckWhole(list)
}

// JobQuery selects jobs. See [api.JobQuery].
type JobQuery = api.JobQuery

// FindJobs returns the jobs that a query selects, newest first. Each member filters its own jobs before the
// limit applies. FindJobs fails with ErrInput.
func (n *Node) FindJobs(ctx context.Context, query JobQuery) (JobList, error) {
	q, err := jobquery.Parse(query)
	if err != nil {
		return JobList{}, err
	}
	list, err := n.core.Jobs.List(ctx, q)
	if query.CheckActors {
		n.features.actors.Annotate(ctx, list.Jobs)
	}
	if query.DescribeCalls {
		n.core.Durable.DescribeAll(ctx, list.Jobs)
	}
	return list, err
}

// CallStatus describes a durable call in a JobStatus. See [api.CallStatus].
type CallStatus = api.CallStatus

// JobList is a list of jobs, with the number of places that may hold others. See [api.JobList].
type JobList = api.JobList

// ListJobs is like RecentJobs, but also reports how many members the list does not cover. The job of a
// durable actor is shown as waiting if its state is unavailable.
func (n *Node) ListJobs(ctx context.Context, limit int) (JobList, error) {
	return n.FindJobs(ctx, JobQuery{Limit: limit, CheckActors: true})
}

// JobUse says what a caller will do with a job that it names. See [api.JobUse].
type JobUse = api.JobUse

// ResolvedJob is the job that a name or an ID means. See [api.ResolvedJob].
type ResolvedJob = api.ResolvedJob

// ResolveJob returns the job with an ID, a part of one, a name or MEMBER/NAME. A name means this node's
// newest such job, if it has one, and no job if all of those were removed. ResolveJob fails with
// ErrUnknownJob, ErrInput and ErrNoAccess, and with ErrUnreachable if the name may mean a job on missing nodes.
func (n *Node) ResolveJob(ctx context.Context, text string, use JobUse) (ResolvedJob, error) {
	return n.features.access.Finder.ResolveFor(ctx, text, use)
}

// JobStatus returns the progress of a job, and the open sessions in its scripts. It fails with ErrUnknownJob.
func (n *Node) JobStatus(ctx context.Context, job protocol.CID) (JobStatus, error) {
	st, err := n.core.Jobs.Status(ctx, job)
	if err == nil {
		n.features.access.Finder.Annotate(ctx, &st)
		n.features.watcher.Annotate(ctx, &st)
		n.core.Durable.Describe(ctx, &st)
	}
	return st, err
}

// JobInputs returns the roots of a job's inputs. It fails with ErrUnknownJob if this node does not
// have the job's manifest.
func (n *Node) JobInputs(ctx context.Context, job protocol.CID) ([]protocol.CID, error) {
	return n.core.Jobs.Inputs(ctx, job)
}

// Wait returns when a job has ended. It calls report, which may be nil, with each change it sees. It
// outlasts an outage, during which it reports the last status with [protocol.CauseCutOff]. It fails with
// ErrUnknownJob if the job was removed, or if the nodes that should know it respond that they do not. Follow, Watch
// and FollowLogs wait in the same way.
func (n *Node) Wait(ctx context.Context, job protocol.CID, report func(JobStatus)) (JobStatus, error) {
	return n.core.Jobs.Wait(ctx, job, report)
}

// Follow calls each once for every task of a stage, as the tasks finish, and returns when all have or
// the job ends. If runs of a task give different results, Follow delivers the first that counted,
// although another may count later. It fails with ErrUnknownJob, with ErrInput if the job has no such
// stage, and with the error of each.
func (n *Node) Follow(ctx context.Context, job protocol.CID, stage string, each func(TaskDone) error) (JobStatus, error) {
	return n.core.Jobs.Follow(ctx, job, stage, each)
}

// Watch is like Follow, but does not copy the results to this node. TaskDone.Content is always nil.
func (n *Node) Watch(ctx context.Context, job protocol.CID, stage string, each func(TaskDone) error) (JobStatus, error) {
	return n.core.Jobs.Watch(ctx, job, stage, each)
}

// Result writes a job's result to w. Provisional reports that the result does not have all its copies
// yet. Result fails with ErrUnknownJob, ErrNotFinished, ErrJobFailed and ErrNotFound.
func (n *Node) Result(ctx context.Context, job protocol.CID, w io.Writer) (provisional bool, err error) {
	return n.core.Jobs.Result(ctx, job, w)
}

// Parts returns the files that a job's result concatenates, one for each task of its last stage. It
// fails as Result does.
func (n *Node) Parts(ctx context.Context, job protocol.CID) ([]protocol.CID, error) {
	return n.core.Jobs.Parts(ctx, job)
}

// ResultParts writes those files to a new directory as part-00000, part-00001 and so on. It fails as
// Result does.
func (n *Node) ResultParts(ctx context.Context, job protocol.CID, path string) (provisional bool, err error) {
	return n.core.Jobs.ResultParts(ctx, job, path)
}

// RunningLogs is like Logs for the runs that are in progress, of which it has only the latest lines.
func (n *Node) RunningLogs(ctx context.Context, job protocol.CID, each func(LogEntry) error) error {
	return n.core.Jobs.RunningLogs(ctx, job, each)
}

// Logs calls each with the log of every finished run, including failed and interrupted ones, in task
// order. It fails with ErrUnknownJob.
func (n *Node) Logs(ctx context.Context, job protocol.CID, each func(LogEntry) error) error {
	return n.core.Jobs.Logs(ctx, job, each)
}

// FollowLogs calls each with the logs of a job's finished runs, and then with what its tasks write to
// standard error, until the job ends. A run that writes nothing is reported only if it fails. If a run
// writes faster than it is read, a line says how much was left out. FollowLogs fails with
// ErrUnknownJob, and with the error of each.
func (n *Node) FollowLogs(ctx context.Context, job protocol.CID, each func(LogPart) error) (JobStatus, error) {
	return n.core.Jobs.FollowLogs(ctx, job, each)
}

// Runs returns the runs of a job's tasks in task order, including those that have not ended or do not count.
// It fails with ErrUnknownJob and ErrNotFound.
func (n *Node) Runs(ctx context.Context, job protocol.CID) ([]JobRun, error) {
	return n.core.Jobs.ListRuns(ctx, job)
}

// ChangedOutcomes lists the earlier jobs whose void failures let a job start, and the retries and dependents that
// its own void failures let start. It fails with ErrUnknownJob.
func (n *Node) ChangedOutcomes(ctx context.Context, job protocol.CID) ([]ChangedOutcome, error) {
	return n.core.Jobs.ChangedOutcomes(ctx, job)
}

// Candidates says for each member whether it can run a command or a script, and why not. It fails with ErrInput.
func (n *Node) Candidates(ctx context.Context, q CandidateQuery) (Candidates, error) {
	return runnable.Candidates(ctx, n.core.Cluster, q)
}

// JobCandidates says why each member does not run a job's next task. It is empty unless the job waits for a node.
// It fails with ErrUnknownJob, and with ErrNotFound if the job's manifest is out of reach.
func (n *Node) JobCandidates(ctx context.Context, job protocol.CID) ([]protocol.Candidate, error) {
	return n.core.Jobs.Candidates(ctx, job)
}

// Counters returns the sums of a job's counters over its finished tasks, sorted by group and name.
// Each task counts once, however often it ran. Counters fails with ErrUnknownJob.
func (n *Node) Counters(ctx context.Context, job protocol.CID) ([]Counter, error) {
	return n.core.Jobs.Counters(ctx, job)
}

// FindTask parses STAGE/INDEX, where the stage is a number or a unique name. It fails with
// ErrUnknownJob and ErrUnknownTask.
func (n *Node) FindTask(ctx context.Context, job protocol.CID, text string) (protocol.Key, error) {
	return n.core.Jobs.FindTask(ctx, job, text)
}

// Explain returns the history and the current state of a job, or of one of its tasks if task is not
// nil. It fails with ErrUnknownJob and ErrUnknownTask.
func (n *Node) Explain(ctx context.Context, job protocol.CID, task *protocol.Key) (Explanation, error) {
	e, err := n.core.Jobs.Explain(ctx, job, task)
	if err == nil {
		n.features.access.Finder.AddAttempts(ctx, &e.Job)
	}
	return e, err
}

// Cancel ends a job without a result. It fails with ErrUnknownJob and ErrEnded.
func (n *Node) Cancel(ctx context.Context, job protocol.CID) error {
	return n.core.Jobs.Cancel(ctx, job)
}

// Stop prevents a job from starting more tasks. The job ends when its running tasks do. Stop fails as
// Cancel does.
func (n *Node) Stop(ctx context.Context, job protocol.CID) error { return n.core.Jobs.Stop(ctx, job) }

// TakeOver lets this portable node, and those that it reaches, run a job until they next meet a stationary node.
// It also ends the wait of any node for the nodes to which it left the job when it stopped. The job may then run twice.
// TakeOver fails with ErrUnknownJob and ErrEnded, and with ErrInput if the job waits for neither, or this node stores no data.
func (n *Node) TakeOver(ctx context.Context, job protocol.CID) error {
	return n.core.Engine.TakeOver(ctx, job)
}

// Choose settles a job's conflict in favor of the success with the given root; see JobStatus.Conflict. It fails with
// ErrUnknownJob and ErrNotSubmitter, and with ErrInput if the job has no conflict or no such success.
func (n *Node) Choose(ctx context.Context, job, root protocol.CID) error {
	return n.core.Jobs.Choose(ctx, job, root)
}

// RemoveJob deletes an ended job, after which it is unknown. Its commands, variables, results, logs and inputs
// become garbage on every node, unless a path, a pin or another job needs them; see Collect. Jobs that already
// wait for it still learn how it ended. RemoveJob fails with ErrUnknownJob, ErrNotSubmitter and ErrNotFinished.
func (n *Node) RemoveJob(ctx context.Context, job protocol.CID) (RemovedJob, error) {
	return n.core.Jobs.Remove(ctx, job)
}
