package webui

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

// Activity reports a pool with a hostile name.
func (a *fakeNode) Activity(context.Context) (api.Activity, error) {
	return api.Activity{
		Pools: []api.Pool{{ID: "1", Name: "pool " + hostile[0], Node: a.self, Started: time.Now(), Workers: 2, Done: 3, Pending: 5, Total: 8}},
		Usage: []api.Usage{{Node: a.self, CPUs: 4, CPU: 0.5, Memory: 8 << 30, MemoryUsed: 2 << 30}},
		Ports: []api.Port{{Job: job, Task: "0/0", Node: a.self, Port: 6006, Listening: true, Allowed: true}},
		FailedPools: []api.Pool{{
			ID: "2", Name: "fit.py", Node: a.self, Started: time.Now(), Ended: time.Now(), Done: 2, Failed: 2, Error: "KeyError: " + hostile[1],
		}},
	}, nil
}

func (a *fakeNode) Failures(context.Context, protocol.CID) ([]api.CommandFailure, error) {
	return []api.CommandFailure{{Task: "0/1", Worker: a.self, Args: "args " + hostile[1], Reason: hostile[4], Stderr: hostile[0], Log: "log " + hostile[1]}}, nil
}

func (a *fakeNode) RunningLogs(_ context.Context, _ protocol.CID, each func(api.LogEntry) error) error {
	return each(api.LogEntry{Log: "epoch 1\n\x1b[1m<b>epoch 2</b>\n", Running: true})
}

func (a *fakeNode) LastCheckpoint(context.Context, protocol.CID, string) (time.Time, bool, error) {
	return time.Now(), true, nil
}

func (a *fakeNode) Program() string { return "meshnode" }

func (a *fakeNode) JobUsage(context.Context, protocol.CID) (api.JobUsage, error) {
	end := time.Now()
	series := api.UsageSeries{
		Start: end.Add(-15 * time.Second), End: end, Step: 4 * time.Second,
		Points: []api.UsagePoint{{CPU: 1.5, Memory: 3 << 30, GPU: 0.9, GPUMemory: 5 << 30}, {CPU: 0.5, Memory: 1 << 30}, {}, {}},
	}
	return api.JobUsage{UsageSeries: series, GPUs: true, Nodes: []peer.ID{a.self}}, nil
}

// countingNode counts the queries for failed commands.
type countingNode struct {
	*fakeNode
	queries atomic.Int64
}

func (c *countingNode) Failures(ctx context.Context, id protocol.CID) ([]api.CommandFailure, error) {
	c.queries.Add(1)
	return c.fakeNode.Failures(ctx, id)
}

func TestOverviewHasPoolsAndFailures(t *testing.T) {
	n := &countingNode{fakeNode: newFakeNode(t)}
	s := newServer(n, NewPass())
	s.records.of(job).failures.interval, s.records.of(job).failures.expensive = 0, false
	pass, at := openServer(t, s, time.Minute)
	for range 3 {
		var v meshView
		_, body := request(t, "GET", "http://"+at.String()+"/api/mesh", "", "Authorization", "Bearer "+pass.token)
		ok(t, json.Unmarshal([]byte(body), &v))
		equal(t, "a pool's name", v.Pools[0].Name, "pool "+hostile[0])
		equal(t, "a machine's load", v.Usage[0].CPU, 0.5)
		equal(t, "a command's arguments", v.Failures[job.String()][0].Args, "args "+hostile[1])
	}
	equal(t, "queries once all failures are known", n.queries.Load(), 1)
}

// variedNode also has a job of each kind that needs its own display.
type variedNode struct{ *fakeNode }

var waitingJob = protocol.NewCID(protocol.CodecDagCBOR, []byte("report"))

func (v variedNode) FindJobs(ctx context.Context, q api.JobQuery) (api.JobList, error) {
	list, err := v.fakeNode.FindJobs(ctx, q)
	id := func(name string) protocol.CID { return protocol.NewCID(protocol.CodecDagCBOR, []byte(name)) }
	list.Jobs = append(list.Jobs,
		api.JobStatus{
			Job: waitingJob, Name: "report", State: protocol.StatePending, Waiting: fmt.Sprintf(`it waits for job %s ("train") to finish`, job),
			Cause: protocol.CauseDependency,
		},
		api.JobStatus{
			Job: id("nightly"), Name: "nightly", State: protocol.StateRunning, Waiting: "it waits until", Cause: protocol.CauseStartTime,
			Commands: true, Parts: 359, CommandsDone: 2, Schedule: protocol.ScheduleState{Cron: "@daily", Next: time.Now().Add(time.Hour)},
		},
		api.JobStatus{Job: id("sweep"), Name: "sweep", State: protocol.StateFinal, Items: 9, ItemsDone: 9, CommandsFailed: 1},
		api.JobStatus{Job: id("broken"), Name: "broken", State: protocol.StateFailed, Error: "the input is lost"},
	)
	return list, err
}

func (v variedNode) Checkup(context.Context) ([]api.Finding, error) {
	return []api.Finding{{Check: "jobs", Level: api.LevelWarn, Text: "job " + job.String() + " is stuck", Hint: "explain " + job.String()}}, nil
}

func TestOverviewOfVariedJobs(t *testing.T) {
	pass, at := open(t, variedNode{newFakeNode(t)}, time.Minute)
	get := func(path string, v any) {
		_, body := request(t, "GET", "http://"+at.String()+path, "", "Authorization", "Bearer "+pass.token)
		ok(t, json.Unmarshal([]byte(body), v))
	}
	var v meshView
	get("/api/mesh", &v)
	equal(t, "the reason of a wait", v.Jobs[1].Waiting, `it waits for "train" to finish`)
	equal(t, "its cause", v.Jobs[1].Cause, protocol.CauseDependency)
	equal(t, "a full ID in a problem", strings.Contains(v.Findings[0].Text, job.String()), false)
	equal(t, "a full ID in its hint", strings.Contains(v.Findings[0].Hint, job.String()), true)
	equal(t, "the failed items that are described", len(v.Failures[v.Jobs[3].Job.String()]), 1)
	equal(t, "the way to a port", v.Forwards[job.String()][0].Command, "meshnode forward "+job.String()[:16]+" 6006")
	var one jobView
	get("/api/jobs/"+job.String(), &one)
	equal(t, "a job's use of processors", one.Usage.Points[0].CPU, 1.5)
}

// projectNode is a fakeNode whose job is a project's. As on a real node, only its status has the omissions.
type projectNode struct{ *fakeNode }

func (n projectNode) Explain(ctx context.Context, id protocol.CID, task string) (api.Explanation, error) {
	e, err := n.fakeNode.Explain(ctx, id, task)
	e.Job.Commands = true
	return e, err
}

func (n projectNode) JobStatus(ctx context.Context, id protocol.CID) (api.JobStatus, error) {
	e, err := n.Explain(ctx, id, "")
	e.Job.LeftOut = protocol.LeftOut{{Kind: protocol.OmitIgnored, Names: []string{"data"}}}
	return e.Job, err
}

func TestFailedJobSaysWhatWasLeftOut(t *testing.T) {
	r := newServer(projectNode{newFakeNode(t)}, NewPass()).records.of(job)
	snapshot, err := r.query(t.Context())
	ok(t, err)
	lines := r.view(snapshot, 0).LeftOut
	if len(lines) != 2 || !strings.HasSuffix(lines[0], "data (ignored by Git)") || !strings.HasSuffix(lines[1], "--file data") {
		t.Errorf("the page gets %q", lines)
	}
}
