package localapi

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

// Submit makes the node store a job's inputs and commit the job. Relative paths are resolved
// against the caller's working directory. An input is treated as a CID if IsCID reports true.
func (c *Client) Submit(ctx context.Context, spec node.JobSpec, report node.Progress) (protocol.CID, error) {
	route := "/v1/jobs"
	if spec.Attached {
		route += "?attached=true" // a node that ignores this commits the job first
	}
	spec, err := absoluteSpec(spec)
	if err != nil {
		return "", err
	}
	var reply submitReply
	err = c.stream(ctx, http.MethodPost, route, spec, decodeProgress(report), &reply)
	return reply.Job, err
}

// Plan stores a job's inputs as Submit does, and returns its plan without running it.
func (c *Client) Plan(ctx context.Context, spec node.JobSpec, report node.Progress) (node.Plan, error) {
	var plan node.Plan
	spec, err := absoluteSpec(spec)
	if err == nil {
		err = c.stream(ctx, http.MethodPost, "/v1/plan", spec, decodeProgress(report), &plan)
	}
	return plan, err
}

// absoluteSpec returns a copy of spec with absolute paths.
func absoluteSpec(spec node.JobSpec) (node.JobSpec, error) {
	var failed error
	abs := func(path string) string {
		full, err := filepath.Abs(path)
		if err != nil && failed == nil {
			failed = fmt.Errorf("finding %s: %w", path, err)
		}
		return full
	}
	own, err := cloneSpec(spec)
	if err != nil {
		return own, err
	}
	for _, inputs := range own.AllInputs() {
		for i, in := range *inputs {
			if !IsCID(in) && !strings.HasPrefix(in, node.TreePrefix) {
				(*inputs)[i] = abs(in)
			}
		}
	}
	for i, path := range own.Files {
		own.Files[i] = abs(path)
	}
	for _, p := range own.Programs() {
		if p.Path != "" {
			p.Path = abs(p.Path)
		}
	}
	return own, failed
}

// cloneSpec returns a deep copy of spec. A JSON round trip suffices, because spec is sent as JSON.
func cloneSpec(spec node.JobSpec) (own node.JobSpec, err error) {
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
func (c *Client) Jobs(ctx context.Context) ([]node.JobStatus, error) { return c.RecentJobs(ctx, 0) }

// RecentJobs is like Jobs, but asks only for the newest limit jobs, unless that is 0. A node of an
// earlier release returns all of them anyway.
func (c *Client) RecentJobs(ctx context.Context, limit int) ([]node.JobStatus, error) {
	var all []node.JobStatus
	err := c.call(ctx, http.MethodGet, "/v1/jobs?limit="+strconv.Itoa(limit), nil, &all)
	return all, err
}

// ListJobs is like RecentJobs, but also reports how many members the list does not cover. A node of an
// earlier release reports none.
func (c *Client) ListJobs(ctx context.Context, limit int) (node.JobList, error) {
	var list node.JobList
	err := c.call(ctx, http.MethodGet, "/v1/regions/jobs?limit="+strconv.Itoa(limit), nil, &list)
	if errors.Is(err, ErrOldNode) {
		list.Jobs, err = c.RecentJobs(ctx, limit)
	}
	return list, err
}

// JobStatus returns the status of a job.
func (c *Client) JobStatus(ctx context.Context, job protocol.CID) (node.JobStatus, error) {
	var st node.JobStatus
	err := c.call(ctx, http.MethodGet, jobPath(job, ""), nil, &st)
	return st, err
}

// Wait waits for the job to end. If report is not nil, it is called with the latest status, up to
// 20 times per second.
func (c *Client) Wait(ctx context.Context, job protocol.CID, report func(node.JobStatus)) (node.JobStatus, error) {
	var last node.JobStatus
	err := c.stream(ctx, http.MethodGet, jobPath(job, "/wait"), nil, func(b json.RawMessage) error {
		var seen node.JobStatus
		if err := json.Unmarshal(b, &seen); err != nil {
			return err
		}
		if report != nil {
			report(seen)
		}
		return nil
	}, &last)
	return last, err
}

// Result writes the job's result to w.
func (c *Client) Result(ctx context.Context, job protocol.CID, w io.Writer) (provisional bool, err error) {
	return c.raw(ctx, jobPath(job, "/result"), w)
}

// Parts returns the files that the job's result concatenates.
func (c *Client) Parts(ctx context.Context, job protocol.CID) ([]protocol.CID, error) {
	var parts []protocol.CID
	err := c.call(ctx, http.MethodGet, jobPath(job, "/parts"), nil, &parts)
	return parts, err
}

// ResultParts makes the node write the job's result to a new folder at path.
func (c *Client) ResultParts(ctx context.Context, job protocol.CID, path string) (provisional bool, err error) {
	path, err = filepath.Abs(path)
	if err != nil {
		return false, fmt.Errorf("finding %s: %w", path, err)
	}
	var reply partsReply
	err = c.call(ctx, http.MethodPost, jobPath(job, "/parts"), pathRequest{path}, &reply)
	return reply.Provisional, err
}

// Logs calls each with the log of every task run. It stops at the first error from each and returns
// it.
func (c *Client) Logs(ctx context.Context, job protocol.CID, each func(node.LogEntry) error) error {
	return c.stream(ctx, http.MethodGet, jobPath(job, "/logs"), nil, func(b json.RawMessage) error {
		var e node.LogEntry
		if err := json.Unmarshal(b, &e); err != nil {
			return err
		}
		return each(e)
	}, nil)
}

// Counters returns the job's current counters, sorted by group and name.
func (c *Client) Counters(ctx context.Context, job protocol.CID) ([]node.Counter, error) {
	var all []node.Counter
	err := c.call(ctx, http.MethodGet, jobPath(job, "/counters"), nil, &all)
	return all, err
}

// Follow calls each for every task of a stage as it completes, until the stage or the job ends. It
// stops at the first error from each and returns it.
func (c *Client) Follow(ctx context.Context, job protocol.CID, stage string, each func(node.TaskDone) error) (node.JobStatus, error) {
	return followStream(ctx, c, jobPath(job, "/done?stage="+url.QueryEscape(stage)), each)
}

// FollowLogs streams the tasks' standard error to each until the job ends. It stops at the first
// error from each and returns it.
func (c *Client) FollowLogs(ctx context.Context, job protocol.CID, each func(node.LogPart) error) (node.JobStatus, error) {
	return followStream(ctx, c, jobPath(job, "/logs/follow"), each)
}

func followStream[T any](ctx context.Context, c *Client, path string, each func(T) error) (node.JobStatus, error) {
	var last node.JobStatus
	err := c.stream(ctx, http.MethodGet, path, nil, func(b json.RawMessage) error {
		var one T
		if err := json.Unmarshal(b, &one); err != nil {
			return err
		}
		return each(one)
	}, &last)
	return last, err
}

// Explain returns the history and current state of a task, given as STAGE/INDEX. If task is empty,
// it explains the whole job.
func (c *Client) Explain(ctx context.Context, job protocol.CID, task string) (node.Explanation, error) {
	path := jobPath(job, "/story")
	if task != "" {
		path += "?task=" + url.QueryEscape(task)
	}
	var e node.Explanation
	err := c.call(ctx, http.MethodGet, path, nil, &e)
	return e, err
}

// Cancel ends the job without a result.
func (c *Client) Cancel(ctx context.Context, job protocol.CID) error {
	var done struct{}
	return c.call(ctx, http.MethodPost, jobPath(job, "/cancel"), nil, &done)
}

// Stop prevents further tasks from starting. The job ends when its running tasks finish.
func (c *Client) Stop(ctx context.Context, job protocol.CID) error {
	var done struct{}
	return c.call(ctx, http.MethodPost, jobPath(job, "/stop"), nil, &done)
}

// Detach returns when an attached job no longer reads its local input files.
func (c *Client) Detach(ctx context.Context, job protocol.CID) error {
	var done struct{}
	return c.call(ctx, http.MethodPost, jobPath(job, "/detach"), nil, &done)
}

// RemoveJob deletes a job that has ended.
func (c *Client) RemoveJob(ctx context.Context, job protocol.CID) (node.RemovedJob, error) {
	var removed node.RemovedJob
	err := c.call(ctx, http.MethodPost, jobPath(job, "/remove"), nil, &removed)
	return removed, err
}

func jobPath(job protocol.CID, verb string) string { return "/v1/jobs/" + job.String() + verb }
