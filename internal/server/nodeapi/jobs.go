package nodeapi

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/job/jobquery"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

func handleJobs(mux *http.ServeMux, n *node.Node) {
	route.Submit.Handle(mux, func(ctx context.Context, q route.Submission, report api.Progress) (route.SubmitReply, error) {
		q.Attached = q.Early
		job, err := n.Submit(ctx, q.JobSpec, report)
		return route.SubmitReply{Job: job}, err
	})
	route.Plan.Handle(mux, func(ctx context.Context, q route.Submission, report api.Progress) (api.Plan, error) {
		return n.Plan(ctx, q.JobSpec, report)
	})
	findJobs := func(ctx context.Context, q route.JobQuery) (api.JobList, error) {
		query, err := q.Decode()
		if err != nil {
			return api.JobList{}, err
		}
		return n.FindJobs(ctx, query)
	}
	route.ListJobs.Handle(mux, findJobs)
	route.Jobs.Handle(mux, func(ctx context.Context, q route.JobQuery) ([]api.JobStatus, error) {
		q.SkipActors = true
		list, err := findJobs(ctx, q)
		if err != nil {
			return nil, err
		}
		return list.Jobs, jobquery.CheckWhole(list)
	})
	route.ResolveJob.Handle(mux, func(ctx context.Context, q route.JobName) (api.ResolvedJob, error) {
		return n.ResolveJob(ctx, q.Job, api.JobUse(q.Use))
	})
	route.JobStatus.Handle(mux, n.JobStatus)
	route.Wait.Handle(mux, n.Wait)
	route.Result.HandleResult(mux, n.Result)
	route.Parts.Handle(mux, n.Parts)
	route.ResultParts.Handle(mux, func(ctx context.Context, q route.Export) (route.PartsReply, error) {
		provisional, err := n.ResultParts(ctx, q.CID, q.Path)
		return route.PartsReply{Provisional: provisional}, err
	})
	route.Logs.Handle(mux, func(ctx context.Context, job protocol.CID, each func(api.LogEntry) error) (route.None, error) {
		return route.None{}, n.Logs(ctx, job, each)
	})
	route.RunningLogs.Handle(mux, func(ctx context.Context, job protocol.CID, each func(api.LogEntry) error) (route.None, error) {
		return route.None{}, n.RunningLogs(ctx, job, each)
	})
	route.FollowLogs.Handle(mux, n.FollowLogs)
	route.Follow.Handle(mux, func(ctx context.Context, q route.Stage, each func(api.TaskDone) error) (api.JobStatus, error) {
		if q.Fetch == "false" {
			return n.Watch(ctx, q.Job, q.Name, each)
		}
		return n.Follow(ctx, q.Job, q.Name, each)
	})
	route.Record.Handle(mux, func(ctx context.Context, job protocol.CID, w io.Writer) error { return record(ctx, n, job, w) })
	route.RecordKey.Handle(mux, n.Secrets().RecordKey)
	route.Runs.Handle(mux, func(ctx context.Context, job protocol.CID, each func(api.JobRun) error) (route.None, error) {
		all, err := n.Runs(ctx, job)
		for i := 0; i < len(all) && err == nil; i++ {
			err = each(all[i])
		}
		return route.None{}, err
	})
	route.ChangedOutcomes.Handle(mux, n.ChangedOutcomes)
	route.JobCandidates.Handle(mux, n.JobCandidates)
	route.Candidates.Handle(mux, func(ctx context.Context, q route.Query) (api.Candidates, error) {
		var query api.CandidateQuery
		if err := json.Unmarshal([]byte(cmp.Or(q.JSON, "{}")), &query); err != nil {
			return api.Candidates{}, fmt.Errorf("%w: decoding the query: %w", api.ErrInput, err)
		}
		return n.Candidates(ctx, query)
	})
	route.Counters.Handle(mux, n.Counters)
	route.Failures.Handle(mux, n.Failures)
	route.JobUsage.Handle(mux, func(ctx context.Context, job protocol.CID) (api.JobUsage, error) { return n.JobUsage(ctx, job), nil })
	route.Explain.Handle(mux, func(ctx context.Context, q route.Task) (api.Explanation, error) {
		if q.Name == "" {
			return n.Explain(ctx, q.Job, nil)
		}
		task, err := n.FindTask(ctx, q.Job, q.Name)
		if err != nil {
			return api.Explanation{}, err
		}
		return n.Explain(ctx, q.Job, &task)
	})
	route.Detach.Handle(mux, n.Detach)
	route.Cancel.Handle(mux, n.Cancel)
	route.Stop.Handle(mux, n.Stop)
	route.TakeOver.Handle(mux, n.TakeOver)
	route.Choose.Handle(mux, func(ctx context.Context, q route.Choice) error { return n.Choose(ctx, q.Job, q.Root) })
	route.RemoveJob.Handle(mux, n.RemoveJob)
	handleBatch(mux, n.Batch())
}

func handleBatch(mux *http.ServeMux, b *node.Batch) {
	route.Commands.Handle(mux, func(ctx context.Context, job protocol.CID, each func(api.CommandStatus) error) (route.None, error) {
		all, err := b.Commands(ctx, job)
		for i := 0; i < len(all) && err == nil; i++ {
			err = each(all[i])
		}
		return route.None{}, err
	})
	route.Output.Handle(mux, func(ctx context.Context, job protocol.CID, each func(api.OutputChunk) error) (route.None, error) {
		return route.None{}, b.FollowOutput(ctx, job, each)
	})
	route.CommandTask.Handle(mux, func(ctx context.Context, q route.Task) (api.CommandTask, error) {
		return b.Task(ctx, q.Job, q.Name)
	})
	route.CancelTask.Handle(mux, func(ctx context.Context, q route.Task) error { return b.CancelTask(ctx, q.Job, q.Name) })
	route.Leftovers.Handle(mux, b.Leftovers)
	route.TaskInput.Handle(mux, func(ctx context.Context, q route.Task, w io.Writer) error {
		return b.TaskInput(ctx, q.Job, q.Name, w)
	})
	route.Checkpoint.Handle(mux, func(ctx context.Context, q route.Task, w io.Writer) error {
		return b.Checkpoint(ctx, q.Job, q.Name, w)
	})
	route.LastCheckpoint.Handle(mux, func(ctx context.Context, q route.Task) (route.CheckpointStatus, error) {
		saved, exists, err := b.LastCheckpoint(ctx, q.Job, q.Name)
		return route.CheckpointStatus{Exists: exists, Saved: saved}, err
	})
	route.Retry.Handle(mux, func(ctx context.Context, q route.RetryRequest) (api.Retried, error) {
		return b.Retry(ctx, q.Job, q.RetrySpec)
	})
}

// record writes the file that a job's specification named as its record.
func record(ctx context.Context, n *node.Node, job protocol.CID, w io.Writer) error {
	if _, err := n.JobStatus(ctx, job); err != nil {
		return err
	}
	doc, err := n.Blocks(ctx, job).Get(ctx, job)
	if err != nil {
		return fmt.Errorf("reading the manifest of job %s: %w", job, err)
	}
	m, err := protocol.OpenManifest(doc)
	if err != nil {
		return err
	}
	if !m.Record.Defined() {
		return fmt.Errorf("%w: job %s has no record", api.ErrInput, job)
	}
	return n.Cat(ctx, m.Record, w)
}
