package client

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/job/ledger"
	"github.com/meshnode/meshnode/internal/core/job/livelog"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/internal/core/task/scope"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// tailEvery is how often a node that runs tasks of the job is polled for their output, and
	// idleTailEvery how often one is that runs none or does not respond.
	tailEvery     = 200 * time.Millisecond
	idleTailEvery = time.Second
)

// FollowLogs calls each with the stored logs of finished runs, and then with live output until the
// job ends.
func (c *Client) FollowLogs(ctx context.Context, job protocol.CID, each func(api.LogPart) error) (api.JobStatus, error) {
	defer scope.Lend(ctx)()
	tracker := c.Track(job)
	if err := tracker.Find(ctx); err != nil {
		return api.JobStatus{}, err
	}
	s := tracker.State
	m, err := c.manifest(ctx, s)
	if err != nil {
		return c.describe(s), err
	}
	t := &tail{Client: c, state: s, m: m, each: each, sources: map[peer.ID]*tailSource{}, live: map[taskOn]int{}, stored: map[taskOn]int{}}
	if !s.State.Ended() {
		err = t.follow(ctx, tracker)
	}
	if err == nil {
		err = t.deliverStored(ctx) // the runs that were missed
	}
	return c.describe(t.state), err
}

// RunningLogs calls each with the latest lines of every run that is in progress, in task order.
func (c *Client) RunningLogs(ctx context.Context, job protocol.CID, each func(api.LogEntry) error) error {
	s, err := c.State(ctx, job)
	if err != nil {
		return err
	}
	m, err := c.manifest(ctx, s)
	if err != nil || s.State == protocol.StateFinal { // in other ended jobs, a run may be in its grace period
		return err
	}
	t := &tail{Client: c, state: s, m: m, sources: map[peer.ID]*tailSource{}, live: map[taskOn]int{}, stored: map[taskOn]int{}}
	var running []api.LogEntry
	for more := true; more; {
		var parts []api.LogPart
		parts, more = t.poll(ctx)
		for _, p := range parts {
			at := slices.IndexFunc(running, func(e api.LogEntry) bool { return e.Task == p.Task && e.Worker == p.Worker })
			if at >= 0 {
				running[at].Log += p.Text
			} else if !p.Ended {
				running = append(running, api.LogEntry{Task: p.Task, Stage: p.Stage, Worker: p.Worker, Log: p.Text, Running: true})
			}
		}
		for _, source := range t.sources {
			source.next = time.Time{}
		}
	}
	slices.SortStableFunc(running, func(a, b api.LogEntry) int { return cmp.Or(len(a.Task)-len(b.Task), cmp.Compare(a.Task, b.Task)) })
	for i := 0; err == nil && i < len(running); i++ {
		err = each(running[i])
	}
	return err
}

// tail follows the logs of a job.
type tail struct {
	*Client
	state   protocol.JobState
	m       *protocol.Manifest
	each    func(api.LogPart) error
	sources map[peer.ID]*tailSource
	// live and stored count the runs that were delivered each way, so that none is delivered twice.
	live, stored map[taskOn]int
}

// taskOn is a task on one worker, which may run it more than once.
type taskOn struct {
	task   protocol.Key
	worker peer.ID
}

// tailSource is a node that may run tasks of the job.
type tailSource struct {
	next    time.Time       // when to poll it
	offsets map[int64]int64 // by run
}

// follow delivers output until the job has ended.
func (t *tail) follow(ctx context.Context, tracker *Tracker) error {
	parts, more := t.poll(ctx)
	if err := t.deliverStored(ctx); err != nil { // the runs that ended earlier
		return err
	}
	for checked := time.Now(); ; parts, more = t.poll(ctx) {
		for _, p := range parts {
			if err := t.each(p); err != nil {
				return err
			}
		}
		if t.state.State.Ended() && !more {
			return nil
		}
		if !lifetime.Sleep(ctx, tailEvery) {
			return ctx.Err()
		}
		if time.Since(checked) >= stateEvery {
			checked = time.Now()
			if err := tracker.Refresh(ctx); err != nil {
				return err
			}
			t.state = tracker.State
		}
	}
}

// poll asks the nodes that are due, or all nodes after the job's end, for new output. More reports
// that further output is ready.
func (t *tail) poll(ctx context.Context) (parts []api.LogPart, more bool) {
	now, nodes := time.Now(), t.cluster.Witnesses(t.state.Region, t.state.Job)
	answers := make([]*livelog.Response, len(nodes))
	var wg sync.WaitGroup
	for i, id := range nodes {
		source := t.sources[id]
		if source == nil {
			source = &tailSource{offsets: map[int64]int64{}}
			t.sources[id] = source
		}
		if !t.state.State.Ended() && now.Before(source.next) {
			continue
		}
		q := &livelog.Request{Job: t.state.Job}
		for run, offset := range source.offsets {
			q.Cursors = append(q.Cursors, livelog.Cursor{Run: run, Offset: offset})
		}
		wg.Go(func() {
			a, err := rpc.Ask(ctx, t.cluster.Wire, id, livelog.Call, q, rpc.CallWait)
			source.next = now.Add(tailEvery)
			if err != nil || a.Running == 0 {
				source.next = now.Add(idleTailEvery)
			}
			if err != nil {
				t.log.Debug("failed to read live logs", "peer", id, "job", q.Job, "error", err)
				return
			}
			answers[i] = a
		})
	}
	wg.Wait()
	for i, a := range answers {
		if a != nil {
			added := t.advance(nodes[i], a)
			parts, more = append(parts, added...), more || a.More && len(added) > 0
		}
	}
	return parts, more
}

// advance moves the cursors of a worker past a response, and returns what is new in it.
func (t *tail) advance(worker peer.ID, a *livelog.Response) []api.LogPart {
	offsets := t.sources[worker].offsets
	maps.DeleteFunc(offsets, func(run, _ int64) bool { return run < a.Oldest })
	var out []api.LogPart
	for _, c := range a.Chunks {
		offset, known := offsets[c.Run]
		if !ledger.HasTask(t.m, c.Task) || offset == livelog.Complete || len(offsets) >= livelog.MaxRuns {
			continue
		}
		offsets[c.Run] = c.Offset + int64(len(c.Text))
		if c.Ended {
			offsets[c.Run] = livelog.Complete
		}
		if k := (taskOn{c.Task, worker}); !known {
			t.live[k]++
			if c.Ended && t.stored[k] > 0 { // its stored log was delivered first
				t.stored[k]--
				continue
			}
		}
		p := api.LogPart{Task: c.Task.String(), Stage: t.m.Stages[c.Task.Stage].Name, Worker: worker,
			Text: withoutOwnCounter(string(c.Text)), Ended: c.Ended, Took: c.Took, Failed: c.Failed}
		if c.Offset > offset {
			p.Text = fmt.Sprintf("... %d bytes left out ...\n", c.Offset-offset) + p.Text
		}
		out = append(out, p)
	}
	return out
}

// deliverStored delivers the logs of the finished runs that have not been delivered yet.
func (t *tail) deliverStored(ctx context.Context) error {
	runs := map[taskOn]int{}
	for _, r := range t.Runs(ctx, t.state) {
		k := taskOn{r.Task, r.Worker}
		if runs[k]++; runs[k] <= t.live[k]+t.stored[k] || !ledger.HasTask(t.m, r.Task) {
			continue
		}
		t.stored[k]++
		if !r.Log.Defined() && len(r.Tail) == 0 && r.Failed == "" {
			continue
		}
		p := api.LogPart{Task: r.Task.String(), Stage: r.Stage, Worker: r.Worker, Text: t.Log(ctx, r), Ended: true, Took: r.Took, Failed: r.Failed}
		p.Discarded = isDiscarded(r, t.m.Mode)
		if err := t.each(p); err != nil {
			return err
		}
	}
	return nil
}
