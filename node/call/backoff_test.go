package call_test

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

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
