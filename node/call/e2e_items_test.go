//go:build e2e

package call_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/meshnode/meshnode/node/call"
	"github.com/meshnode/meshnode/testnet"
)

// TestManyItemsBackOff has more failures than a ledger records, so that some items wait on their worker.
func TestManyItemsBackOff(t *testing.T) {
	const items, delay = 600, time.Minute
	var seen attempts
	other := versioned("other@1", 2)
	f := call.Define("hook@1", func(ctx context.Context, x int) (int, error) {
		if seen.add(x); call.Attempt(ctx) == 1 {
			return 0, call.RetryAfter(delay, errDown)
		}
		return x, nil
	})
	simulate(t, 1, []call.Definition{f, other}, func(t *testing.T, ctx context.Context, net *testnet.Net) {
		job, began := must(f.SubmitAll(ctx, net.Node(0), upTo(items)))(t), time.Now()
		time.Sleep(10 * time.Second)
		if must(run(ctx, other, net.Node(0), 1))(t); time.Since(began) > delay/2 {
			t.Errorf("another call has ended only after %v", time.Since(began))
		}
		if got := must(job.Wait(ctx))(t); !slices.Equal(got, upTo(items)) {
			t.Errorf("got %v", got)
		}
		for x := range items {
			seen.check(t, x, delay)
		}
	})
}
