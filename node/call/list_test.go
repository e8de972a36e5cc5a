package call_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/node/call"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/testnet"
)

// listed returns a list that must have a certain length.
func listed[In, Out any](t *testing.T, ctx context.Context, f *call.Func[In, Out], n call.Host, want int, states ...call.State) (all []call.Info[In]) {
	t.Helper()
	for c, err := range f.List(ctx, n, states...) {
		all = append(all, must(c, err)(t))
	}
	if len(all) != want {
		t.Fatalf("%d calls are %v, want %d: %+v", len(all), states, want, all[:min(len(all), 10)])
	}
	return all
}

// picky is a function that fails on odd items until it is fixed.
type picky struct {
	*call.Func[int, int]
	isFixed atomic.Bool
	runs    tally
}

func newPicky() *picky {
	f := &picky{}
	f.Func = call.Define("picky@1", func(ctx context.Context, x int) (int, error) {
		if f.runs.add(ctx, x); x%2 == 1 && !f.isFixed.Load() {
			return 0, fmt.Errorf("attempt %d on %d", call.Attempt(ctx), x)
		}
		return 2 * x, nil
	})
	return f
}

func TestListAndRetry(t *testing.T) {
	f, other := newPicky(), versioned("picky2@1", 1)
	simulate(t, 2, []call.Definition{f, other}, func(t *testing.T, ctx context.Context, net *testnet.Net) {
		n := net.Node(0)
		must(other.Submit(ctx, n, 1))(t)
		for x, option := range []call.Option{{}, {}, call.Key("two"), call.Key("caf\xe9")} {
			_, _ = run(ctx, f.Func, n, x, option)
		}
		if err := must(f.Submit(ctx, n, 4, call.After(time.Hour)))(t).Cancel(ctx); err != nil {
			t.Fatal(err)
		}
		must(f.Submit(ctx, n, 6, call.After(time.Hour)))(t)

		var got []string
		for _, c := range listed(t, ctx, f.Func, net.Node(1), 6) {
			got = append(got, fmt.Sprintf("%d %s %q %d %s", c.Item, c.State, c.Key, c.Attempts, c.Error))
		}
		want := []string{
			`6 open "" 0 `, `4 canceled "" 0 `, `3 failed "caf\xe9" 3 attempt 3 on 3`,
			`2 succeeded "two" 1 `, `1 failed "" 3 attempt 3 on 1`, `0 succeeded "" 1 `,
		}
		if !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}

		f.isFixed.Store(true)
		failed, retries := listed(t, ctx, f.Func, n, 2, call.Failed), map[string]string{}
		for i := range net.Len() {
			for _, c := range failed {
				job := must(f.Job(net.Node(i), c.ID).Retry(ctx))(t)
				retries[c.ID] = job.ID
				must(job.Wait(ctx))(t)
			}
		}
		for _, c := range listed(t, ctx, f.Func, n, 2, call.Failed) {
			if c.RetriedBy != retries[c.ID] || f.runs.runs(c.Item) != 4 {
				t.Errorf("%+v has run %d times, and its retry is %s", c, f.runs.runs(c.Item), retries[c.ID])
			}
		}
		checkCommands(t, ctx, n, failed[0], retries[failed[0].ID])
	})
}

// checkCommands checks what "meshnode job" gets for a keyed call with the item 3, which has failed, and for its retry.
func checkCommands(t *testing.T, ctx context.Context, n *node.Node, failed call.Info[int], retry string) {
	t.Helper()
	id := must(protocol.ParseCID(failed.ID))(t)
	retried := must(n.Batch().Retry(ctx, id, api.RetrySpec{}))(t)
	st := must(n.JobStatus(ctx, retried.Job))(t)
	if got := string(must(json.Marshal(st.Call))(t)); st.Job.String() != retry || st.RetryOf != id || string(st.Call.Value) != "6" {
		t.Errorf("the retry is %s of %s, with %s", st.Job, st.RetryOf, got)
	}
	if _, err := n.Batch().Retry(ctx, id, api.RetrySpec{Timeout: time.Hour}); !errors.Is(err, api.ErrInput) {
		t.Errorf("a retry with an option gives %v", err)
	}
	for _, st := range must(n.FindJobs(ctx, node.JobQuery{DescribeCalls: true}))(t).Jobs {
		if st.Call == nil || st.Job == id && (st.Call.Key != failed.Key || string(st.Call.Item) != "3") {
			t.Errorf("job %s is listed with %+v", st.Job, st.Call)
		}
	}
}
