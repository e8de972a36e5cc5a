package client

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"regexp"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

const (
	// maxLog bounds the log that is read for one run, whatever size it claims.
	maxLog = 256 << 20
	// maxCounters bounds the counters of a job. Each task has few, but they need not be the same.
	maxCounters = 10_000
	// idlePoll is how often a worker is asked whether it has stopped its runs.
	idlePoll = 200 * time.Millisecond
)

// Runs returns the finished runs of a job's tasks from the coordinator that knows the most, or from
// any node if the coordinators know none.
func (c *Client) Runs(ctx context.Context, s protocol.JobState) []protocol.TaskRun {
	if runs := c.longestRuns(ctx, c.finder.coordinatorsOf(s), s); len(runs) > 0 {
		return runs
	}
	return c.longestRuns(ctx, c.cluster.Witnesses(s.Region, s.Job), s)
}

// StoppedRuns returns the runs of a job's scripts that were stopped permanently and left a report. A job ends before
// its scripts have used their grace period, so for an ended job it first waits for every worker that answers.
func (c *Client) StoppedRuns(ctx context.Context, s protocol.JobState) []protocol.TaskRun {
	nodes := c.finder.coordinatorsOf(s)
	if s.State.Ended() {
		nodes = slices.Compact(slices.Sorted(slices.Values(slices.Concat(nodes, c.cluster.Witnesses(s.Region, s.Job)))))
	}
	lists := make([][]protocol.TaskRun, len(nodes))
	fanout.Each(len(nodes), nodes, func(i int, id peer.ID) {
		if s.State.Ended() && !c.awaitIdle(ctx, id, s) {
			return
		}
		runs, _ := c.runsAt(ctx, id, protocol.JobRef{Job: s.Job}, detailWait(s)) // another node may know the rest
		lists[i] = slices.DeleteFunc(runs, func(r protocol.TaskRun) bool { return !r.Stopped.Defined() })
	})
	return distinctRuns(slices.Concat(lists...))
}

// awaitIdle waits until a node's own runs of a job have ended. It reports false if the node does not answer.
func (c *Client) awaitIdle(ctx context.Context, id peer.ID, s protocol.JobState) bool {
	afterLastRun := &protocol.JobRef{Job: s.Job, From: protocol.MaxTasks - 1}
	for pause := time.Duration(0); lifetime.Sleep(ctx, pause); pause = idlePoll {
		a, err := rpc.Ask(ctx, c.cluster.Wire, id, protocol.RunsCall, afterLastRun, detailWait(s))
		if err != nil || !a.Busy {
			return err == nil
		}
	}
	return false
}

func (c *Client) longestRuns(ctx context.Context, nodes []peer.ID, s protocol.JobState) []protocol.TaskRun {
	lists := make([][]protocol.TaskRun, len(nodes))
	fanout.Each(len(nodes), nodes, func(i int, id peer.ID) {
		runs, _ := c.runsAt(ctx, id, protocol.JobRef{Job: s.Job}, detailWait(s))
		lists[i] = distinctRuns(runs)
	})
	longest := slices.MaxFunc(append(lists, nil), func(a, b []protocol.TaskRun) int { return cmp.Compare(len(a), len(b)) })
	if s.Mode == protocol.Strict {
		return longest
	}
	return withSuccesses(longest, lists)
}

// runsAt reads all pages of runs from one node. If it fails, it also returns what it has read.
func (c *Client) runsAt(ctx context.Context, id peer.ID, ref protocol.JobRef, wait time.Duration) ([]protocol.TaskRun, error) {
	var out []protocol.TaskRun
	for ; ref.From < protocol.MaxTasks; ref.From = len(out) {
		a, err := rpc.Ask(ctx, c.cluster.Wire, id, protocol.RunsCall, &ref, wait)
		if err != nil || len(a.Runs) == 0 {
			return out, err
		}
		out = append(out, a.Runs...)
	}
	return out, nil
}

// distinctRuns removes repeats. A run that ends between two pages pushes others onto the next one.
func distinctRuns(runs []protocol.TaskRun) []protocol.TaskRun {
	type identity struct {
		task        protocol.Key
		worker      peer.ID
		took        time.Duration
		result, log protocol.CID
		failed      string
	}
	seen := map[identity]bool{}
	return slices.DeleteFunc(runs, func(r protocol.TaskRun) bool {
		id := identity{r.Task, r.Worker, r.Took, r.Result, r.Log, r.Failed}
		repeated := seen[id]
		seen[id] = true
		return repeated
	})
}

// Logs calls each with the log of every finished run, in task order.
func (c *Client) Logs(ctx context.Context, job protocol.CID, each func(api.LogEntry) error) error {
	s, err := c.State(ctx, job)
	if err != nil {
		return err
	}
	for _, r := range withResultsLast(c.Runs(ctx, s)) {
		err := each(api.LogEntry{
			Task: r.Task.String(), Stage: r.Stage, Worker: r.Worker, Took: r.Took, Failed: r.Failed, Interrupted: r.Interrupted,
			Log: c.Log(ctx, r), CommandsFailed: r.Outcome().FailedItems, Unavailable: r.Unavailable,
			PeakMemory: r.Outcome().PeakMemory, CPUTime: r.Outcome().CPUTime, Discarded: isDiscarded(r, s.Mode),
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// withResultsLast moves the finished runs of each task behind its other runs, which were earlier attempts.
func withResultsLast(runs []protocol.TaskRun) []protocol.TaskRun {
	rank := func(r protocol.TaskRun) int {
		if r.Result.Defined() {
			return 1
		}
		return 0
	}
	slices.SortStableFunc(runs, func(a, b protocol.TaskRun) int { return cmp.Or(a.Task.Compare(b.Task), rank(a)-rank(b)) })
	return runs
}

// Log returns the log of a run, or only its tail if the stored log is unavailable.
func (c *Client) Log(ctx context.Context, r protocol.TaskRun) string {
	return withoutOwnCounter(c.storedLog(ctx, r))
}

// ownCounter matches the line with which a task of a durable Python job reports its failed items to
// nodes of earlier releases, and the newline that the task writes before it.
var ownCounter = regexp.MustCompile(`\nreporter:counter:meshnode,failed commands,\d+\n`)

// withoutOwnCounter removes that line from a log, because the user's program did not write it.
func withoutOwnCounter(log string) string { return ownCounter.ReplaceAllLiteralString(log, "") }

func (c *Client) storedLog(ctx context.Context, r protocol.TaskRun) string {
	if !r.Log.Defined() {
		return string(r.Tail)
	}
	var log []byte
	file, err := storage.NewFile(ctx, c.replicas.Getter(r.Worker), r.Log)
	if err == nil {
		log, err = io.ReadAll(io.LimitReader(file, maxLog))
	}
	switch {
	case err == nil:
		return string(log)
	case len(r.Tail) == 0:
		return fmt.Sprintf("(the log is lost: %v)\n", err)
	}
	return string(r.Tail)
}

// Counters returns the sums of a job's counters over its finished tasks.
func (c *Client) Counters(ctx context.Context, job protocol.CID) ([]api.Counter, error) {
	s, err := c.State(ctx, job)
	if err != nil {
		return nil, err
	}
	return sumCounters(c.Runs(ctx, s)), nil
}

// sumCounters counts each task once, however often it ran.
func sumCounters(runs []protocol.TaskRun) []api.Counter {
	sums := map[api.Counter]int64{}
	for _, r := range runs {
		if !r.Counts {
			continue
		}
		for _, c := range r.Counters {
			if c.IsMeasure() {
				continue // the worker added it, not a program
			}
			name := api.Counter{Group: c.Group, Name: c.Name}
			if _, known := sums[name]; known || c.IsControl() || len(sums) < maxCounters {
				sums[name] += c.N
			}
		}
	}
	out := make([]api.Counter, 0, len(sums))
	for c, sum := range sums {
		c.Value = sum
		out = append(out, c)
	}
	slices.SortFunc(out, func(a, b api.Counter) int { return cmp.Or(cmp.Compare(a.Group, b.Group), cmp.Compare(a.Name, b.Name)) })
	return out
}
