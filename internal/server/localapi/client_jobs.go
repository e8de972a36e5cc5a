package localapi

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/protocol"
)

// Submit makes the node store a job's inputs and commit the job. Relative paths are resolved
// against the caller's working directory. An input is treated as a CID if IsCID reports true.
func (c *Client) Submit(ctx context.Context, spec api.JobSpec, report api.Progress) (protocol.CID, error) {
	own, err := cloneSpec(spec)
	if err != nil {
		return "", err
	}
	var reply route.SubmitReply
	err = c.withFiles(ctx, localPaths(&own), func() error {
		reply, err = route.Submit.Call(ctx, c, route.Submission{JobSpec: own, Early: spec.Attached}, report)
		return err
	})
	return reply.Job, err
}

// Plan stores a job's inputs as Submit does, and returns its plan without running it.
func (c *Client) Plan(ctx context.Context, spec api.JobSpec, report api.Progress) (plan api.Plan, err error) {
	own, err := cloneSpec(spec)
	if err != nil {
		return api.Plan{}, err
	}
	err = c.withFiles(ctx, localPaths(&own), func() error {
		plan, err = route.Plan.Call(ctx, c, route.Submission{JobSpec: own}, report)
		return err
	})
	return plan, err
}

// Retry submits a job that reruns the failed commands of another.
func (c *Client) Retry(ctx context.Context, job protocol.CID, spec api.RetrySpec) (retried api.Retried, err error) {
	var paths []*string
	spec.Files = slices.Clone(spec.Files)
	for i := range spec.Files {
		paths = append(paths, &spec.Files[i].Path)
	}
	if spec.Script != nil {
		spec.Script = new(*spec.Script)
		paths = append(paths, &spec.Script.Path)
	}
	err = c.withFiles(ctx, paths, func() error {
		retried, err = route.Retry.Call(ctx, c, route.RetryRequest{Job: job, RetrySpec: spec})
		return err
	})
	return retried, err
}

// localPaths returns pointers to all names of local files in spec.
func localPaths(spec *api.JobSpec) (paths []*string) {
	addInput := func(in *string) {
		if !IsCID(*in) && !strings.HasPrefix(*in, api.TreePrefix) {
			paths = append(paths, in)
		}
	}
	for _, inputs := range append(spec.AllInputs(), &spec.Content) {
		for i := range *inputs {
			addInput(&(*inputs)[i])
		}
	}
	if spec.Record != "" {
		addInput(&spec.Record)
	}
	for i := range spec.Files {
		paths = append(paths, &spec.Files[i])
	}
	for _, p := range spec.Programs() {
		if p.Path != "" {
			paths = append(paths, &p.Path)
		}
	}
	return paths
}

// cloneSpec returns a deep copy of spec. A JSON round trip suffices, because spec is sent as JSON.
func cloneSpec(spec api.JobSpec) (own api.JobSpec, err error) {
	data, err := json.Marshal(spec)
	if err == nil {
		err = json.Unmarshal(data, &own)
	}
	return own, err
}

// IsCID reports whether input parses as a CID and is not an existing path.
func IsCID(input string) bool {
	if _, err := protocol.ParseCID(input); err != nil {
		return false
	}
	_, err := os.Lstat(input)
	return err != nil
}

// Jobs returns the jobs known to live members, newest first.
func (c *Client) Jobs(ctx context.Context) ([]api.JobStatus, error) {
	return route.Jobs.Call(ctx, c, route.JobQuery{})
}

// ListJobs is like FindJobs for the newest limit jobs, or for all if that is 0.
func (c *Client) ListJobs(ctx context.Context, limit int) (api.JobList, error) {
	return c.FindJobs(ctx, api.JobQuery{Limit: limit, CheckActors: true})
}

// FindJobs returns the jobs that a query selects, and how many members the list does not cover.
func (c *Client) FindJobs(ctx context.Context, query api.JobQuery) (api.JobList, error) {
	return route.ListJobs.Call(ctx, c, route.EncodeJobQuery(query))
}

// Candidates says for each member whether it can run a command.
func (c *Client) Candidates(ctx context.Context, q api.CandidateQuery) (api.Candidates, error) {
	query, err := json.Marshal(q)
	if err != nil {
		return api.Candidates{}, err
	}
	return route.Candidates.Call(ctx, c, route.Query{JSON: string(query)})
}

// JobStatus returns the status of a job.
func (c *Client) JobStatus(ctx context.Context, job protocol.CID) (api.JobStatus, error) {
	return route.JobStatus.Call(ctx, c, job)
}

// Wait waits for the job to end. If report is not nil, it is called with the latest status, up to
// 20 times per second.
func (c *Client) Wait(ctx context.Context, job protocol.CID, report func(api.JobStatus)) (st api.JobStatus, err error) {
	err = c.throughRestarts(ctx, func() error {
		st, err = route.Wait.Call(ctx, c, job, report)
		return err
	})
	return st, err
}

// FindTask waits until a script runs. Until then, it passes the job's status to report, which may be nil.
func (c *Client) FindTask(ctx context.Context, ref api.TaskRef, report func(api.JobStatus)) (api.RunningTask, error) {
	return route.FindTask.Call(ctx, c, route.Script(ref), report)
}

// OpenSSH waits likewise, and returns a stream to the script's SSH server. It lasts until ctx is done or
// it is closed.
func (c *Client) OpenSSH(ctx context.Context, ref api.TaskRef) (io.ReadWriteCloser, error) {
	return route.OpenSSH.Call(ctx, c, route.Script(ref))
}

// Result writes the job's result to w.
func (c *Client) Result(ctx context.Context, job protocol.CID, w io.Writer) (provisional bool, err error) {
	return route.Result.CallResult(ctx, c, job, w)
}

// Parts returns the files that the job's result concatenates.
func (c *Client) Parts(ctx context.Context, job protocol.CID) ([]protocol.CID, error) {
	return route.Parts.Call(ctx, c, job)
}

// ResultParts makes the node write the job's result to a new directory at path.
func (c *Client) ResultParts(ctx context.Context, job protocol.CID, path string) (provisional bool, err error) {
	if path, err = c.destination(ctx, path); err != nil {
		return false, err
	}
	reply, err := route.ResultParts.Call(ctx, c, route.Export{CID: job, Path: path})
	return reply.Provisional, err
}

// Logs calls each with the log of every task run.
func (c *Client) Logs(ctx context.Context, job protocol.CID, each func(api.LogEntry) error) error {
	_, err := route.Logs.Call(ctx, c, job, each)
	return err
}

// RunningLogs calls each with the latest lines of every run in progress.
func (c *Client) RunningLogs(ctx context.Context, job protocol.CID, each func(api.LogEntry) error) error {
	_, err := route.RunningLogs.Call(ctx, c, job, each)
	return err
}

// LastCheckpoint reports whether a task has a checkpoint, and when it was saved if that is known.
func (c *Client) LastCheckpoint(ctx context.Context, job protocol.CID, task string) (saved time.Time, exists bool, err error) {
	status, err := route.LastCheckpoint.Call(ctx, c, route.Task{Job: job, Name: task})
	return status.Saved, status.Exists, err
}

// FollowLogs streams the tasks' standard error to each until the job ends.
func (c *Client) FollowLogs(ctx context.Context, job protocol.CID, each func(api.LogPart) error) (api.JobStatus, error) {
	return route.FollowLogs.Call(ctx, c, job, each)
}

// Follow calls each for every task of a stage as it completes, until the stage or the job ends.
func (c *Client) Follow(ctx context.Context, job protocol.CID, stage string, each func(api.TaskDone) error) (st api.JobStatus, err error) {
	passed := map[int]protocol.CID{} // a node that has restarted reports those again
	var failed error                 // each may have lost the node too, but must not be repeated
	err = c.throughRestarts(ctx, func() error {
		st, err = route.Follow.Call(ctx, c, route.Stage{Job: job, Name: stage}, func(d api.TaskDone) error {
			if result, known := passed[d.Index]; known && result == d.Result {
				return nil
			}
			passed[d.Index] = d.Result
			failed = each(d)
			return failed
		})
		if failed != nil {
			return nil
		}
		return err
	})
	return st, cmp.Or(failed, err)
}

// Output calls each with the live output of a job's scripts, until the job ends.
func (c *Client) Output(ctx context.Context, job protocol.CID, each func(api.OutputChunk) error) error {
	passed := map[string]int64{} // the end of what each has had, by run
	return c.throughRestarts(ctx, func() error {
		_, err := route.Output.Call(ctx, c, job, func(chunk api.OutputChunk) error {
			run := fmt.Sprint(chunk.Worker, chunk.Run)
			known := min(max(0, passed[run]-chunk.Offset), int64(len(chunk.Data)))
			chunk.Offset += known
			chunk.Data = chunk.Data[known:]
			if chunk.Offset < passed[run] {
				return nil
			}
			passed[run] = chunk.Offset + int64(len(chunk.Data))
			return each(chunk)
		})
		return err
	})
}

// Runs returns the runs of a job's tasks, ended or not, in task order.
func (c *Client) Runs(ctx context.Context, job protocol.CID) ([]api.JobRun, error) {
	runs := []api.JobRun{}
	_, err := route.Runs.Call(ctx, c, job, func(run api.JobRun) error {
		runs = append(runs, run)
		return nil
	})
	return runs, err
}

// Counters returns the job's current counters, sorted by group and name.
func (c *Client) Counters(ctx context.Context, job protocol.CID) ([]api.Counter, error) {
	return route.Counters.Call(ctx, c, job)
}

// Failures describes the first failed shell commands of a job.
func (c *Client) Failures(ctx context.Context, job protocol.CID) ([]api.CommandFailure, error) {
	return route.Failures.Call(ctx, c, job)
}

// JobUsage returns what a job has used over time.
func (c *Client) JobUsage(ctx context.Context, job protocol.CID) (api.JobUsage, error) {
	return route.JobUsage.Call(ctx, c, job)
}

// Explain returns the history and current state of a task, given as STAGE/INDEX. If task is empty,
// it explains the whole job.
func (c *Client) Explain(ctx context.Context, job protocol.CID, task string) (api.Explanation, error) {
	return route.Explain.Call(ctx, c, route.Task{Job: job, Name: task})
}

// Cancel ends the job without a result.
func (c *Client) Cancel(ctx context.Context, job protocol.CID) error {
	return route.Cancel.Call(ctx, c, job)
}

// Detach returns when an attached job no longer reads its local input files.
func (c *Client) Detach(ctx context.Context, job protocol.CID) error {
	return route.Detach.Call(ctx, c, job)
}

// Commands is like node.Batch.Commands.
func (c *Client) Commands(ctx context.Context, job protocol.CID) (all []api.CommandStatus, err error) {
	_, err = route.Commands.Call(ctx, c, job, func(command api.CommandStatus) error {
		all = append(all, command)
		return nil
	})
	return all, err
}

// TaskInput is like node.Batch.TaskInput.
func (c *Client) TaskInput(ctx context.Context, job protocol.CID, task string, w io.Writer) error {
	return route.TaskInput.Call(ctx, c, route.Task{Job: job, Name: task}, w)
}
