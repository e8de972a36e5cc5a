package call_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/base/tuning"
	"github.com/meshnode/meshnode/node/call"
	"github.com/meshnode/meshnode/testnet"
)

var errDown = errors.New("the server is down")

// attempts records when the attempts of each item began.
type attempts struct {
	mu    sync.Mutex
	times map[int][]time.Time
}

func (a *attempts) add(item int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.times == nil {
		a.times = map[int][]time.Time{}
	}
	a.times[item] = append(a.times[item], time.Now())
}

// check compares the delays between the attempts of an item, which may be a few seconds longer.
func (a *attempts) check(t *testing.T, item int, want ...time.Duration) {
	t.Helper()
	a.mu.Lock()
	defer a.mu.Unlock()
	var delays []time.Duration
	for i := 1; i < len(a.times[item]); i++ {
		delays = append(delays, a.times[item][i].Sub(a.times[item][i-1]))
	}
	if !slices.EqualFunc(delays, want, func(got, want time.Duration) bool { return want <= got && got < want+10*time.Second }) {
		t.Errorf("item %d has waited %v, want %v", item, delays, want)
	}
}

func TestBackoffAndRetryAfter(t *testing.T) {
	var seen attempts
	var ids sync.Map
	f := call.Define("hook@1", func(ctx context.Context, item int) (int, error) {
		seen.add(item)
		ids.Store(call.ID(ctx), true)
		switch {
		case item == 1 && call.Attempt(ctx) == 1:
			return 0, call.RetryAfter(3*time.Minute, errDown)
		case item == 2:
			return 0, call.RetryAfter(8*24*time.Hour, errDown)
		}
		return 0, errDown
	})
	simulate(t, 1, []call.Definition{f}, func(t *testing.T, ctx context.Context, net *testnet.Net) {
		var jobs []*call.Job[int]
		for item := range 3 {
			jobs = append(jobs, must(f.Submit(ctx, net.Node(0), item, call.Tries(4), call.Backoff(20*time.Second, time.Minute)))(t))
		}
		for _, job := range jobs {
			_, err := job.Wait(ctx)
			if failed, _ := errors.AsType[*call.Error](err); failed == nil || failed.Text != errDown.Error() {
				t.Errorf("got %v", err)
			}
			ids.Delete(job.ID)
		}

		seen.check(t, 0, 20*time.Second, 40*time.Second, time.Minute)
		seen.check(t, 1, 3*time.Minute, 40*time.Second, time.Minute)
		seen.check(t, 2) // its next attempt would be too late
		for id := range ids.Range {
			t.Errorf("a run had the ID %q", id)
		}
	})
}

func TestLongBackoffIsQuietAndSurvivesRestarts(t *testing.T) {
	const calls, delay = 6, 15 * time.Minute
	var seen attempts
	f := call.Define("hook@1", func(ctx context.Context, item int) (int, error) {
		if seen.add(item); call.Attempt(ctx) == 1 {
			return 0, errDown
		}
		return item, nil
	})
	cfg := testnet.Config{Nodes: 3, Funcs: call.Funcs(f)}
	tuning.Of(&cfg).Window = 1
	simulateWith(t, cfg, func(t *testing.T, ctx context.Context, net *testnet.Net) {
		var ids []string
		for item := range calls {
			ids = append(ids, must(f.Submit(ctx, net.Node(0), item, call.Backoff(delay, delay)))(t).ID)
		}
		checkQuiet(t, net)
		for i := range net.Len() {
			net.Kill(i)
		}
		for i := range net.Len() {
			restart(t, ctx, net, i)
		}
		checkQuiet(t, net)

		n := net.Node(1)
		if p := must(f.Job(n, ids[0]).Progress(ctx))(t); !strings.Contains(p.Waiting, "attempt 2 of 3 is due") {
			t.Errorf("the call waits because %q", p.Waiting)
		}
		for _, c := range listed(t, ctx, f, n, calls, call.Open) {
			if c.Attempts != 1 || c.Error != errDown.Error() {
				t.Errorf("a call that backs off is listed as %+v", c)
			}
		}
		for item, id := range ids {
			must(f.Job(n, id).Wait(ctx))(t)
			seen.check(t, item, delay)
		}
	})
}

// checkQuiet checks that the nodes soon exchange no heartbeats about jobs.
func checkQuiet(t *testing.T, net *testnet.Net) {
	t.Helper()
	pings := func() (n int64) {
		for i := range net.Len() {
			n += net.Node(i).Status().Sent["ping"]
		}
		return n
	}
	time.Sleep(2 * time.Minute)
	before := pings()
	time.Sleep(time.Minute)
	if sent := pings() - before; sent > 0 || before == 0 && len(net.Node(0).Status().Sent) == 0 {
		t.Errorf("the nodes have sent %d heartbeats in a minute: %v", sent, net.Node(0).Status().Sent)
	}
}
