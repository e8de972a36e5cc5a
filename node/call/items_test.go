package call_test

import (
	"context"
	"errors"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/node/call"
	"github.com/meshnode/meshnode/testnet"
)

func TestSubmitAllKeepsOtherValues(t *testing.T) {
	items := []string{"a", "error", "permanent", "panic", "exit", "slow", "caf\xe9", "", "id"}
	var isFixed atomic.Bool
	var runs tally
	f := call.Define("echo@1", func(ctx context.Context, s string) (string, error) {
		if runs.add(ctx, slices.Index(items, s)); isFixed.Load() {
			return s, nil
		}
		switch s {
		case "error":
			return "", errDown
		case "permanent":
			return "", call.Permanent(errDown)
		case "panic":
			panic("no")
		case "exit":
			runtime.Goexit()
		case "slow":
			return s, nap(ctx, time.Hour)
		case "id":
			return call.ID(ctx), nil
		}
		return s, nil
	})
	simulate(t, 2, []call.Definition{f}, func(t *testing.T, ctx context.Context, net *testnet.Net) {
		job := must(f.SubmitAll(ctx, net.Node(0), items, call.Tries(2), call.Timeout(5*time.Second), call.Key("k")))(t)
		values, err := f.JobAll(net.Node(1), job.ID).Wait(ctx)
		failed, _ := errors.AsType[call.Errors](err)
		if _, err := f.Job(net.Node(0), job.ID+"/1").Retry(ctx); !errors.Is(err, api.ErrInput) {
			t.Errorf("retrying one item returns %v", err)
		}
		if want := []string{"a", "", "", "", "", "", "caf\xe9", "", job.ID + "/8"}; !slices.Equal(values, want) || len(failed) != 5 {
			t.Fatalf("got %q and %v", values, err)
		}
		calls := listed(t, ctx, f, net.Node(0), 5, call.Failed)
		for i, text := range []string{"is down", "is down", "panicked: no", "exited its goroutine", "limit of 5s"} {
			c, attempts := calls[i], []int{2, 1, 2, 2, 2}[i]
			if e := failed[i]; e.Index != i+1 || !strings.Contains(e.Text, text) || e.Node == "" || runs.runs(e.Index) != attempts {
				t.Errorf("got %+v after %d runs", e, runs.runs(e.Index))
			}
			if c.ID != job.ID || c.Index != i+1 || c.Item != items[i+1] || c.Attempts != attempts || c.Error != failed[i].Text {
				t.Errorf("the list has %+v", c)
			}
		}

		isFixed.Store(true)
		retry := must(f.Job(net.Node(0), job.ID).Retry(ctx))(t)
		values = must(f.JobAll(net.Node(0), retry.ID).Wait(ctx))(t)
		if !slices.Equal(values[:8], items[:8]) || values[8] != job.ID+"/8" || runs.runs(0) != 1 {
			t.Errorf("the retry gives %q, and the first item has run %d times", values, runs.runs(0))
		}
		listed(t, ctx, f, net.Node(0), len(items), call.Succeeded)
		if again := must(f.SubmitAll(ctx, net.Node(1), items, call.Key("k")))(t); again.ID != retry.ID {
			t.Errorf("the key has the jobs %s and %s", retry.ID, again.ID)
		}
		if _, err := retry.Wait(ctx); !errors.Is(err, api.ErrInput) {
			t.Errorf("waiting for one value of many gives %v", err)
		}
	})
}

func TestRetryOfCanceledSubmitAllRunsOnlyTheRest(t *testing.T) {
	var runs tally
	f := call.Define("slow@1", func(ctx context.Context, x int) (int, error) {
		if err := nap(ctx, 10*time.Second); err != nil {
			return 0, err
		}
		runs.add(ctx, x)
		return x, nil
	})
	simulate(t, 1, []call.Definition{f}, func(t *testing.T, ctx context.Context, net *testnet.Net) {
		n := net.Node(0)
		job := must(f.SubmitAll(ctx, n, upTo(5)))(t)
		time.Sleep(25 * time.Second)
		if p := must(job.Progress(ctx))(t); p.Done != 2 || p.Total != 5 || job.Cancel(ctx) != nil {
			t.Fatalf("the job has come to %+v", p)
		}
		listed(t, ctx, f, n, 3, call.Canceled)

		if got := must(must(job.Retry(ctx))(t).Wait(ctx))(t); !slices.Equal(got, upTo(5)) {
			t.Errorf("got %v", got)
		}
		for x := range 5 {
			if runs.runs(x) != 1 {
				t.Errorf("item %d has been finished %d times", x, runs.runs(x))
			}
		}
		for _, count := range []int{0, 1<<17 + 1} {
			if _, err := f.SubmitAll(ctx, n, make([]int, count)); !errors.Is(err, api.ErrInput) || !strings.Contains(err.Error(), "131072") {
				t.Errorf("%d items give %v", count, err)
			}
		}
	})
}

func TestMapOfSlowItemsLetsOthersIn(t *testing.T) {
	var ran atomic.Int64
	urgent := call.Define("urgent@1", func(_ context.Context, x int) (int, error) { return x, nil })
	f := call.Define("resize@1", func(ctx context.Context, x int) (int, error) {
		switch ran.Add(1); x {
		case -1:
			return 0, call.Permanent(errDown)
		case -2:
			runtime.Goexit()
		}
		return x, nap(ctx, time.Second)
	})
	simulate(t, 1, []call.Definition{f, urgent}, func(t *testing.T, ctx context.Context, net *testnet.Net) {
		n, items, waited := net.Node(0), upTo(320), make(chan time.Duration, 1)
		time.AfterFunc(3*time.Second, func() {
			began := time.Now()
			_, _ = run(ctx, urgent, n, 1, call.Priority(100))
			waited <- time.Since(began)
		})
		items[5] = -2
		values, err := f.Map(ctx, n, items, call.Partial(), call.Tries(1))
		failed, _ := errors.AsType[call.Errors](err)
		if items[5] = 0; !slices.Equal(values, items) || len(failed) != 1 || failed[0].Index != 5 || ran.Swap(0) != 320 {
			t.Errorf("got %v and %v", values, err)
		}
		if took := <-waited; took > 4*time.Second {
			t.Errorf("an urgent call has taken %v", took)
		}

		items[0] = -1
		if _, err := f.Map(ctx, n, items); !errors.As(err, new(*call.Error)) || ran.Load() > 4 {
			t.Errorf("a map whose first item fails gives %v after %d items", err, ran.Load())
		}
	})
}

func TestMapNamesOfflineNode(t *testing.T) {
	f := versioned("f@1", 2)
	cfg := testnet.Config{Nodes: 2, NodeFuncs: map[int]map[string]api.Func{1: call.Funcs(f)}}
	simulateWith(t, cfg, func(t *testing.T, ctx context.Context, net *testnet.Net) {
		must(f.Map(ctx, net.Node(0), []int{1}))(t)
		net.Kill(1)
		time.Sleep(time.Minute)
		if _, err := f.Map(ctx, net.Node(0), []int{1}); !errors.Is(err, api.ErrNoCapableNode) || !strings.Contains(err.Error(), "offline (node-01)") {
			t.Errorf("got %v", err)
		}
	})
}
