package client

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/internal/core/task/scope"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

const (
	// A follower polls after an eighth of the time since the last result, within these bounds.
	minFollowPoll = 20 * time.Millisecond
	maxFollowPoll = 400 * time.Millisecond
	// stateEvery is how often a follower checks whether the job has ended, and looks for results that
	// only some coordinators know.
	stateEvery = time.Second
	// maxInlineContent is the size of the largest result that is delivered with its task.
	maxInlineContent = 64 << 10
	// parallelFetches bounds the results that are fetched at once.
	parallelFetches = 8
	// reconnectTime is how long a follower keeps trying after an outage has ended.
	reconnectTime = 10 * time.Second
)

// Follow calls each once for every task of a stage, as the tasks finish and their results arrive on
// this node. If its store is full, the results stay where they are.
func (c *Client) Follow(ctx context.Context, job protocol.CID, stage string, each func(api.TaskDone) error) (api.JobStatus, error) {
	return c.follow(ctx, job, stage, true, each)
}

// Watch is like Follow, but leaves the results where they are.
func (c *Client) Watch(ctx context.Context, job protocol.CID, stage string, each func(api.TaskDone) error) (api.JobStatus, error) {
	return c.follow(ctx, job, stage, false, each)
}

func (c *Client) follow(ctx context.Context, job protocol.CID, stage string, fetch bool, each func(api.TaskDone) error) (api.JobStatus, error) {
	defer scope.Lend(ctx)()
	f, err := c.newFollower(ctx, job, stage)
	if err != nil {
		return api.JobStatus{}, err
	}
	f.fetch = fetch
	var checked time.Time
	for askAll := false; f.remaining > 0; {
		ended := f.state.State.Ended()
		if err := cmp.Or(f.deliver(ctx, f.confirm(ctx, f.poll(ctx, askAll || ended)), each), ctx.Err()); err != nil {
			return c.describe(f.state), err
		}
		if f.remaining == 0 || ended && !f.mayReachMore(time.Now()) {
			break
		}
		if !lifetime.Sleep(ctx, min(max(minFollowPoll, time.Since(f.progressed)/8), maxFollowPoll)) {
			return c.describe(f.state), ctx.Err()
		}
		askAll = false
		if time.Since(checked) >= stateEvery {
			checked, askAll = time.Now(), time.Since(f.progressed) > stateEvery
			if err := f.tracker.Refresh(ctx); err != nil {
				return c.describe(f.state), err
			}
			f.state = f.tracker.State
		}
	}
	return c.describe(f.state), nil
}

// follower follows one stage of a job.
type follower struct {
	*Client
	tracker    *Tracker
	state      protocol.JobState
	stage      int
	fetch      bool // store the results on this node
	merges     bool // see protocol.Manifest.Merges
	tasks      int
	delivered  []byte // a bit for each task
	remaining  int
	progressed time.Time
	unfetched  bool // the result of a finished task could not be read

	silentSince time.Time // since when some member has been silent; zero if all answer
	silentUntil time.Time // when one last was
}

// mayReachMore reports whether the missing results of a job that has ended may only be behind an outage.
// It gives that up after protocol.Grace.
func (f *follower) mayReachMore(now time.Time) bool {
	if !f.unfetched && f.state.State != protocol.StateFinal {
		return false // those tasks have no results
	}
	if !slices.ContainsFunc(f.cluster.Absent(), func(n scheduler.Node) bool { return n.Silent }) {
		f.silentSince = time.Time{}
		return now.Sub(f.silentUntil) < reconnectTime
	}
	if f.silentSince.IsZero() {
		f.silentSince = now
	}
	f.silentUntil = now
	return now.Sub(f.silentSince) < protocol.Grace
}

func (c *Client) newFollower(ctx context.Context, job protocol.CID, stage string) (*follower, error) {
	tracker := c.Track(job)
	if err := tracker.Find(ctx); err != nil {
		return nil, err
	}
	s := tracker.State
	m, err := c.manifest(ctx, s)
	if err != nil {
		return nil, err
	}
	index := slices.IndexFunc(m.Stages, func(s protocol.Stage) bool { return s.Name == stage })
	if stage == "" {
		index = scheduler.DataStage(m)
	}
	if index < 0 {
		return nil, fmt.Errorf("%w: job %s has no stage %q", api.ErrInput, job, stage)
	}
	tasks := m.Stages[index].Tasks
	return &follower{
		Client: c, state: s, stage: index, merges: m.Merges(), tasks: tasks, delivered: make([]byte, (tasks+7)/8), remaining: tasks,
		tracker: tracker, progressed: time.Now(),
	}, nil
}

// poll returns new runs from the first coordinator that responds, preferably this node. With all, it
// asks every coordinator, and after the job's end every node, until it has all remaining tasks.
func (f *follower) poll(ctx context.Context, all bool) []protocol.TaskRun {
	nodes := f.finder.coordinatorsOf(f.state)
	if self := slices.Index(nodes, f.cluster.ID()); self > 0 && !f.state.Early {
		nodes[0], nodes[self] = nodes[self], nodes[0]
	}
	if f.state.State.Ended() { // other nodes come last, because they may not know that a run was replaced
		for _, id := range f.cluster.Witnesses(f.state.Region, f.state.Job) {
			if !slices.Contains(nodes, id) {
				nodes = append(nodes, id)
			}
		}
	}
	var out []protocol.TaskRun
	seen := map[protocol.Key]bool{}
	for _, id := range nodes {
		ref := protocol.JobRef{Job: f.state.Job, New: &protocol.NewRuns{Stage: f.stage, Have: f.delivered}}
		runs, err := f.runsAt(ctx, id, ref, detailWait(f.state))
		for _, r := range runs {
			if !seen[r.Task] {
				seen[r.Task], out = true, append(out, r)
			}
		}
		if err == nil && (!all || len(out) == f.remaining) {
			break
		}
	}
	return out
}

// confirm drops the failures among some runs that another coordinator contradicts, with a success or with a run
// that is still going. A node that has just returned from a partition reports such failures for a moment.
func (f *follower) confirm(ctx context.Context, runs []protocol.TaskRun) []protocol.TaskRun {
	coordinators := f.finder.coordinatorsOf(f.state)
	if !f.merges || len(coordinators) < 2 || !slices.ContainsFunc(runs, hasFailed) {
		return runs
	}

	others := bytes.Repeat([]byte{0xff}, len(f.delivered))
	for _, r := range runs {
		if hasFailed(r) && f.awaits(r) {
			others[r.Task.Index/8] &^= 1 << (r.Task.Index % 8)
		}
	}
	q := &protocol.JobRef{Job: f.state.Job, New: &protocol.NewRuns{Stage: f.stage, Have: others}, Live: true}
	successes, live := map[protocol.Key]protocol.TaskRun{}, map[protocol.Key]bool{}
	never := func(*protocol.RunsAnswer) bool { return false } // the slowest coordinator may have the success
	for _, a := range cluster.AskAll(ctx, f.cluster, coordinators, protocol.RunsCall, q, rpc.CallWait, never) {
		for _, r := range a.Runs {
			if !hasFailed(r) {
				successes[r.Task] = r
			}
		}
		for _, r := range a.Live {
			live[r.Task] = live[r.Task] || r.SilentSince.IsZero()
		}
	}

	var out []protocol.TaskRun
	for _, r := range runs {
		success, contradicted := successes[r.Task]
		switch {
		case hasFailed(r) && contradicted:
			out = append(out, success)
		case !hasFailed(r) || !live[r.Task]:
			out = append(out, r)
		}
	}
	return out
}

// deliver fetches the results of runs and passes them to each. A result that is unavailable is left
// for a later poll: if it is lost, its task runs again.
func (f *follower) deliver(ctx context.Context, runs []protocol.TaskRun, each func(api.TaskDone) error) error {
	runs = slices.DeleteFunc(runs, func(r protocol.TaskRun) bool { return !f.awaits(r) })
	var readable []bool
	if f.fetch {
		readable = f.fetchResults(ctx, runs)
	}
	for i, r := range runs {
		if f.fetch && !readable[i] {
			f.unfetched = true
			continue
		}
		d := api.TaskDone{Task: r.Task.String(), Index: r.Task.Index, Worker: r.Worker, Took: r.Took, Result: r.Result, Size: r.Size, Failed: r.Failed}
		inline := r.Failed == "" && r.Size <= maxInlineContent && r.Result.Codec() == protocol.CodecRaw
		if f.fetch && inline {
			var err error
			if d.Content, err = f.store.Get(ctx, r.Result); err != nil {
				d.Content, err = f.replicas.Streamer(r.Worker).Get(ctx, r.Result)
			}
			if err != nil {
				continue
			}
		}
		f.delivered[r.Task.Index/8] |= 1 << (r.Task.Index % 8)
		f.remaining--
		f.progressed = time.Now()
		if err := each(d); err != nil {
			return err
		}
	}
	return nil
}

// awaits reports whether a run has finished a task of the followed stage that is not yet delivered.
func (f *follower) awaits(r protocol.TaskRun) bool {
	if r.Task.Stage != f.stage || r.Task.Index >= f.tasks {
		return false
	}
	if finished := r.Result.Defined() || r.Failed != ""; !finished {
		return false
	}
	return f.delivered[r.Task.Index/8]&(1<<(r.Task.Index%8)) == 0
}

// fetchResults stores the results of runs on this node, single blocks in one batch, and reports
// which are then local. A run without a result counts as local, and so does a result that was found
// but does not fit, because readers can stream it.
func (c *Client) fetchResults(ctx context.Context, runs []protocol.TaskRun) []bool {
	complete := func(root protocol.CID) bool {
		ok, err := c.store.Complete(ctx, root)
		return err == nil && ok
	}
	local := make([]bool, len(runs))
	var blocks []protocol.CID
	var workers []peer.ID
	for i, r := range runs {
		if local[i] = !r.Result.Defined() || complete(r.Result); !local[i] && r.Result.Codec() == protocol.CodecRaw {
			blocks, workers = append(blocks, r.Result), append(workers, r.Worker)
		}
	}
	if len(blocks) > 1 {
		slices.Sort(workers)
		if err := c.replicas.FetchBlocks(storage.WithClass(ctx, protocol.SpaceCache), blocks, slices.Compact(workers)...); err != nil {
			c.log.Debug("failed to fetch a batch of results", "error", err)
		}
	}
	fanout.Each(parallelFetches, runs, func(i int, r protocol.TaskRun) {
		if local[i] = local[i] || complete(r.Result); local[i] {
			return
		}
		err := c.replicas.FetchCopy(ctx, protocol.SpaceCache, r.Result, r.Worker)
		local[i] = err == nil || errors.Is(err, storage.ErrFull)
		if err != nil {
			c.log.Debug("failed to fetch a result", "task", r.Task, "error", err)
		}
	})
	return local
}
