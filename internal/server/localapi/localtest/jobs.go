package localtest

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/job/candidate"
	"github.com/meshnode/meshnode/internal/core/job/jobname"
	"github.com/meshnode/meshnode/internal/core/job/jobquery"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/protocol"
)

// job applies the script for method, and returns the final status of a job that the node knows.
func (n *Node) job(ctx context.Context, method string, job protocol.CID) (st api.JobStatus, err error) {
	if job != Job() {
		return st, fmt.Errorf("%w: %s", api.ErrUnknownJob, job)
	}
	if err = n.enter(ctx, method); err == nil && len(n.Seen) > 0 {
		st = n.Seen[len(n.Seen)-1]
	}
	return st, err
}

// replay passes items to each if the node knows the job, and then behaves like Node.job.
func replay[T any](ctx context.Context, n *Node, method string, job protocol.CID, items []T, each func(T) error) (api.JobStatus, error) {
	for i := 0; i < len(items) && job == Job(); i++ {
		if err := each(items[i]); err != nil {
			return api.JobStatus{}, err
		}
	}
	return n.job(ctx, method, job)
}

// describe serves a route with the result of f for a job that the node knows.
func describe[A any](n *Node, mux *http.ServeMux, r route.Call[protocol.CID, A], method string, f func(api.JobStatus) A) {
	r.Handle(mux, func(ctx context.Context, job protocol.CID) (A, error) {
		st, err := n.job(ctx, method, job)
		return f(st), err
	})
}

func (n *Node) handleJobs(mux *http.ServeMux) {
	finish(n, mux, route.Submit, "Submit", func(q route.Submission) route.SubmitReply {
		q.Attached = q.Early
		record(n, &n.specs, q.JobSpec)
		return route.SubmitReply{Job: Job()}
	})
	finish(n, mux, route.Plan, "Plan", func(q route.Submission) api.Plan {
		plan := n.Planned
		plan.Name = q.Name
		return plan
	})
	jobs := func(route.JobQuery) []api.JobStatus {
		return append([]api.JobStatus{}, n.Seen[max(len(n.Seen)-1, 0):]...)
	}
	answer(n, mux, route.Jobs, "Jobs", jobs)
	route.ListJobs.Handle(mux, func(ctx context.Context, q route.JobQuery) (api.JobList, error) {
		asked, err := q.Decode()
		if err != nil {
			return api.JobList{}, err
		}
		query, err := jobquery.Parse(asked)
		if err != nil {
			return api.JobList{}, err
		}
		list := api.JobList{Jobs: jobs(q)}
		query.Apply(&list)
		return list, n.enter(ctx, "Jobs")
	})
	route.ResolveJob.Handle(mux, func(ctx context.Context, q route.JobName) (api.ResolvedJob, error) {
		if err := n.enter(ctx, "Jobs"); err != nil {
			return api.ResolvedJob{}, err
		}
		view := jobname.View{Self: n.State.ID, Jobs: jobs(route.JobQuery{}), Offline: n.State.Away, Members: n.admitted()}
		view.Peers = func() []api.Peer { return n.Members }
		return jobname.Resolve(view, q.Job, api.JobUse(q.Use))
	})
	route.Candidates.Handle(mux, func(ctx context.Context, q route.Query) (api.Candidates, error) {
		var query api.CandidateQuery
		if err := json.Unmarshal([]byte(q.JSON), &query); err != nil {
			return api.Candidates{}, err
		}
		return api.Candidates{Members: candidate.Answer(candidate.FromPeers(n.Members), query)}, n.enter(ctx, "Peers")
	})
	describe(n, mux, route.JobStatus, "JobStatus", func(st api.JobStatus) api.JobStatus { return st })
	describe(n, mux, route.Counters, "Counters", func(api.JobStatus) []api.Counter { return n.Counted })
	describe(n, mux, route.Failures, "Failures", func(api.JobStatus) []api.CommandFailure { return nil })
	describe(n, mux, route.JobCandidates, "JobCandidates", func(st api.JobStatus) []protocol.Candidate { return st.Candidates })
	describe(n, mux, route.JobUsage, "JobUsage", func(api.JobStatus) api.JobUsage { return api.JobUsage{} })
	describe(n, mux, route.Parts, "Parts", func(api.JobStatus) (parts []protocol.CID) {
		for _, part := range n.PartFiles {
			parts = append(parts, rawCID(part))
		}
		return parts
	})
	describe(n, mux, route.ChangedOutcomes, "ChangedOutcomes", func(api.JobStatus) []api.ChangedOutcome { return n.Changed })
	actions := map[string]route.Action[protocol.CID]{
		"Cancel": route.Cancel, "Stop": route.Stop, "Detach": route.Detach, "TakeOver": route.TakeOver,
	}
	for method, r := range actions {
		describe(n, mux, route.Call[protocol.CID, route.None](r), method, func(api.JobStatus) route.None { return route.None{} })
	}
	route.Wait.Handle(mux, func(ctx context.Context, job protocol.CID, report func(api.JobStatus)) (api.JobStatus, error) {
		return replay(ctx, n, "Wait", job, n.Seen, func(st api.JobStatus) error { report(st); return nil })
	})
	route.Result.HandleResult(mux, func(ctx context.Context, job protocol.CID, w io.Writer) (bool, error) {
		_, err := replay(ctx, n, "Result", job, [][]byte{n.Output}, func(b []byte) error { _, err := w.Write(b); return err })
		return n.Partial, err
	})
	route.Logs.Handle(mux, func(ctx context.Context, job protocol.CID, each func(api.LogEntry) error) (route.None, error) {
		_, err := replay(ctx, n, "Logs", job, n.Entries, each)
		return route.None{}, err
	})
	route.RunningLogs.Handle(mux, func(ctx context.Context, job protocol.CID, _ func(api.LogEntry) error) (route.None, error) {
		_, err := n.job(ctx, "RunningLogs", job)
		return route.None{}, err
	})
	route.Runs.Handle(mux, func(ctx context.Context, job protocol.CID, each func(api.JobRun) error) (route.None, error) {
		_, err := replay(ctx, n, "Runs", job, n.Runs, each)
		return route.None{}, err
	})
	route.CommandTask.Handle(mux, func(ctx context.Context, q route.Task) (api.CommandTask, error) {
		_, err := n.job(ctx, "CommandTask", q.Job)
		return api.CommandTask{Task: "0/" + strings.TrimPrefix(q.Name, "0/")}, err
	})
	route.Follow.Handle(mux, func(ctx context.Context, q route.Stage, each func(api.TaskDone) error) (api.JobStatus, error) {
		return replay(ctx, n, "Follow", q.Job, n.Dones, each)
	})
	route.FollowLogs.Handle(mux, n.followLogs)
	route.ResultParts.Handle(mux, n.resultParts)
	route.Explain.Handle(mux, func(ctx context.Context, q route.Task) (api.Explanation, error) {
		_, err := n.job(ctx, "Explain", q.Job)
		e, known := n.Stories[q.Name]
		if err == nil && !known && q.Name != "" {
			err = fmt.Errorf("%w: the job has no task %s", api.ErrUnknownTask, q.Name)
		}
		return e, err
	})
	// The job stays known, and one node does not confirm.
	route.RemoveJob.Handle(mux, func(ctx context.Context, job protocol.CID) (api.RemovedJob, error) {
		st, err := n.job(ctx, "RemoveJob", job)
		if err == nil && !st.State.Ended() {
			err = fmt.Errorf("%w: it is %s", api.ErrNotFinished, st.State)
		}
		return api.RemovedJob{Job: job, Name: st.Name, Unconfirmed: 1}, err
	})
}

// followLogs reports each log in two parts: its text, and then the end of the run.
func (n *Node) followLogs(ctx context.Context, job protocol.CID, each func(api.LogPart) error) (api.JobStatus, error) {
	var parts []api.LogPart
	for _, e := range n.Entries {
		text := api.LogPart{Task: e.Task, Stage: e.Stage, Worker: e.Worker, Text: strings.TrimSuffix(e.Log, "\n") + "\n", Discarded: e.Discarded}
		end := text
		end.Text, end.Ended, end.Took, end.Failed = "", true, e.Took, e.Failed
		parts = append(parts, text, end)
	}
	return replay(ctx, n, "FollowLogs", job, parts, each)
}

func (n *Node) resultParts(ctx context.Context, q route.Export) (route.PartsReply, error) {
	record(n, &n.paths, q.Path)
	_, err := n.job(ctx, "ResultParts", q.CID)
	if err == nil {
		err = os.Mkdir(q.Path, 0o700)
	}
	for i := 0; i < len(n.PartFiles) && err == nil; i++ {
		err = os.WriteFile(filepath.Join(q.Path, fmt.Sprintf("part-%05d", i)), n.PartFiles[i], 0o600)
	}
	return route.PartsReply{Provisional: n.Partial}, err
}
