package webui

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/job/overview"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// maxRecords limits the jobs whose runs are kept.
	maxRecords = 32
	// maxRecorded limits the running jobs whose runs are collected in the background, so that their
	// timelines are complete when a user opens them.
	maxRecorded = 4
	// explainInterval is how often a job's coordinators are queried.
	explainInterval = time.Second
	// maxNotes limits the problem events that are shown.
	maxNotes = 100
)

// record holds the collected state of one job.
type record struct {
	cached[jobSnapshot]
	job protocol.CID

	failures cached[[]api.CommandFailure]
	usage    cached[api.JobUsage]
	script   cached[overview.Script]

	mu   sync.Mutex // guards runs; not held while querying the node
	runs *runs
}

// jobSnapshot is the latest explanation of a job, with the time estimate derived from it.
type jobSnapshot struct {
	api.Explanation
	left string
}

// records holds the records of the most recently viewed jobs.
type records struct {
	node Node
	all  *lru.Cache[protocol.CID, *record]
}

func newRecords(n Node) *records {
	all, _ := lru.New[protocol.CID, *record](maxRecords) // fails only for a size below one
	return &records{n, all}
}

// of returns the record of a job. A new record evicts the least recently used one.
func (s *records) of(job protocol.CID) *record {
	if r, known := s.all.Get(job); known {
		return r
	}
	r := &record{job: job, runs: newRuns()}
	r.interval, r.failures.interval = explainInterval, failuresInterval
	r.expensive, r.failures.expensive = true, true
	r.query = func(ctx context.Context) (jobSnapshot, error) { return r.explain(ctx, s.node) }
	r.failures.query = func(ctx context.Context) ([]api.CommandFailure, error) { return s.node.Failures(ctx, job) }
	r.usage.interval = activityInterval
	r.usage.expensive = true
	r.usage.query = func(ctx context.Context) (api.JobUsage, error) { return s.node.JobUsage(ctx, job) }
	r.script.interval = overview.ScriptInterval
	r.script.expensive = true
	r.script.query = func(ctx context.Context) (overview.Script, error) {
		return overview.ReadScript(ctx, s.node, job, r.script.peek()), nil
	}
	other, _, _ := s.all.PeekOrAdd(job, r) // a concurrent request may have added one
	return cmp.Or(other, r)
}

func (r *record) explain(ctx context.Context, n Node) (jobSnapshot, error) {
	e, err := n.Explain(ctx, r.job, "")
	if err != nil {
		return jobSnapshot{}, err
	}
	if overview.StyleOf(e.Job.Kind()).NeedsStatus || overview.NeedsLeftOut(e.Job) {
		if e.Job, err = n.JobStatus(ctx, r.job); err != nil {
			return jobSnapshot{}, err
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.runs.update(e)
	return jobSnapshot{e, estimateRemaining(e, r.runs, time.Now())}, nil
}

// jobView is the response of /api/jobs/{job}.
type jobView struct {
	Job     api.JobStatus     `json:"job"`
	Stages  []api.StageShare  `json:"stages"`
	Workers []api.WorkerShare `json:"workers"`
	Now     api.NowState      `json:"now"`
	Left    string            `json:"left"`   // estimated time remaining, or ""
	Notes   []api.StoryEvent  `json:"notes"`  // problem events, latest first
	Silent  int               `json:"silent"` // number of coordinators that did not respond

	Failures []api.CommandFailure `json:"failures"` // the first failed commands or items
	LeftOut  []string             `json:"left_out"` // the lines that follow a failure
	Usage    *api.JobUsage        `json:"usage"`    // null until known
	Script   *scriptView          `json:"script"`   // null unless the job is a single script
	Word     string               `json:"word"`     // the job's state for people

	Ended   []Run `json:"ended"` // finished runs that the browser has not seen
	Heard   int   `json:"heard"` // total finished runs; the next value of "since"
	Running []Run `json:"running"`
	At      int64 `json:"at"` // time of this view
}

// view returns the job's state and its finished runs, omitting the first since of them.
func (r *record) view(a jobSnapshot, since int) jobView {
	r.mu.Lock()
	defer r.mu.Unlock()
	v := jobView{
		Job: a.Job, Stages: a.Stages, Workers: a.Workers, Now: a.Now, Left: a.left, Notes: notes(a.Events),
		Silent: len(a.Silent), Running: append([]Run{}, r.runs.active...), At: time.Now().UnixMilli(),
	}
	v.LeftOut = overview.ReportLeftOut(overview.LeftOutOfFailed(a.Job))
	v.Ended, v.Heard = r.runs.since(since)
	return v
}

// notes returns the events that help to explain a slow or failed job.
func notes(events []api.StoryEvent) []api.StoryEvent {
	out := []api.StoryEvent{}
	for _, e := range slices.Backward(events) {
		switch e.Kind {
		case protocol.EventFailed, protocol.EventLost, protocol.EventResult, protocol.EventSpeculate, protocol.EventSteward:
			if out = append(out, e); len(out) == maxNotes {
				return out
			}
		}
	}
	return out
}
