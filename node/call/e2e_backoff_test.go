//go:build e2e

package call_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/base/tuning"
	"github.com/meshnode/meshnode/node/call"
	"github.com/meshnode/meshnode/testnet"
)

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
