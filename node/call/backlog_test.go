package call_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/node/call"
	"github.com/meshnode/meshnode/testnet"
)

// backlogSize is several windows, and enough waiters to slow their polls.
const backlogSize = 400

func TestBacklog(t *testing.T) {
	var gate chan struct{} // made inside the simulation
	f := call.Define("gated@1", func(ctx context.Context, x int) (int, error) {
		if x >= 0 && !lifetime.Await(ctx, gate) {
			return 0, ctx.Err()
		}
		return 2 * x, nil
	})
	simulate(t, 1, []call.Definition{f}, func(t *testing.T, ctx context.Context, net *testnet.Net) {
		gate = make(chan struct{})
		ended := must(f.Submit(ctx, net.Node(0), -1))(t)
		must(ended.Wait(ctx))(t)
		var ids []string
		for i := range backlogSize {
			ids = append(ids, must(f.Submit(ctx, net.Node(0), i, call.Timeout(time.Hour)))(t).ID)
			time.Sleep(time.Millisecond) // so that the next one is newer
		}
		time.Sleep(5 * time.Second)
		checkListsOfBacklog(t, ctx, net.Node(0), ids[0])

		restart(t, ctx, net, 0) // only the catalog knows most jobs now
		time.Sleep(10 * time.Second)
		n := net.Node(0)
		if done := must(n.Collect(ctx, node.CollectOptions{All: true}))(t); done.Blocks > 0 {
			t.Errorf("a collection has deleted %d blocks of the jobs", done.Blocks)
		}
		if got := must(f.Job(n, ended.ID).Wait(ctx))(t); got != -2 {
			t.Errorf("the ended call has the value %d", got)
		}

		var waiters errgroup.Group
		for i, id := range ids {
			waiters.Go(func() error {
				got, err := f.Job(n, id).Wait(ctx)
				if err == nil && got != 2*i {
					t.Errorf("call %d has the value %d", i, got)
				}
				return err
			})
		}
		time.Sleep(10 * time.Second)
		close(gate)
		if err := waiters.Wait(); err != nil {
			t.Error(err)
		}
	})
}

func checkListsOfBacklog(t *testing.T, ctx context.Context, n *node.Node, oldest string) {
	t.Helper()
	for _, c := range []struct {
		query       node.JobQuery
		least, most int
	}{
		{node.JobQuery{Limit: 5, AllOpen: true}, backlogSize, backlogSize},
		{node.JobQuery{Limit: 5, AllOpen: true, SkipBacklog: true}, 6, backlogSize / 4},
		{node.JobQuery{States: []string{"running"}}, 1, backlogSize / 4},
	} {
		list := must(n.FindJobs(ctx, c.query))(t)
		jobs := list.Jobs
		if c.query.AllOpen && len(jobs)+list.Backlog != backlogSize {
			t.Errorf("%+v: got %d jobs and a backlog of %d, want %d in all", c.query, len(jobs), list.Backlog, backlogSize)
		}
		hasOldest := slices.ContainsFunc(jobs, func(st node.JobStatus) bool { return st.Job.String() == oldest })
		if len(jobs) < c.least || len(jobs) > c.most || !hasOldest {
			t.Errorf("%+v: got %d jobs, want %d to %d; the oldest is among them: %t", c.query, len(jobs), c.least, c.most, hasOldest)
		}
	}
}
