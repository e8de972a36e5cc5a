//go:build e2e

package call_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/meshnode/meshnode/node/call"
	"github.com/meshnode/meshnode/testnet"
)

func TestOneOfTwoRunsStops(t *testing.T) {
	var running atomic.Int64
	var hosts chan call.Host
	f := call.Define("export@1", func(ctx context.Context, x int) (int, error) {
		running.Add(1)
		defer running.Add(-1)
		hosts <- call.Node(ctx)
		return x, nap(ctx, 2*time.Minute)
	})
	simulateWith(t, testnet.Config{Nodes: 3, Brisk: true, Funcs: call.Funcs(f)}, func(t *testing.T, ctx context.Context, net *testnet.Net) {
		hosts = make(chan call.Host, 10)
		job := must(f.Submit(ctx, net.Node(0), 1, call.Tries(1)))(t)
		stalled := net.Index((<-hosts).ID())
		net.Hang(stalled)
		<-hosts
		net.Resume(stalled)

		time.Sleep(15 * time.Second)
		if n := running.Load(); n != 1 {
			t.Errorf("%d runs go on", n)
		}
		must(job.Wait(ctx))(t)
	})
}

// TestRollingShutdownsRepeatNoItem restarts a coordinator while items finish on the other nodes.
func TestRollingShutdownsRepeatNoItem(t *testing.T) {
	var runs tally
	f := call.Define("mail@1", func(ctx context.Context, x int) (int, error) {
		return runs.add(ctx, x), nap(ctx, time.Duration(700+7*(x%29))*time.Millisecond)
	})
	simulateWith(t, testnet.Config{Nodes: 3, Slots: 4, Funcs: call.Funcs(f)}, func(t *testing.T, ctx context.Context, net *testnet.Net) {
		items := upTo(250)
		job := must(f.SubmitAll(ctx, net.Node(0), items))(t)
		for round := range 2 * net.Len() {
			time.Sleep(3 * time.Second)
			n := net.Node(round % net.Len())
			second := make(chan error)
			go func() { second <- n.Shutdown(ctx) }()
			if err := errors.Join(n.Shutdown(ctx), <-second); err != nil {
				t.Fatal(err)
			}
			restart(t, ctx, net, round%net.Len())
		}

		must(f.JobAll(net.Node(0), job.ID).Wait(ctx))(t)
		for _, x := range items {
			if runs.runs(x) != 1 {
				t.Errorf("item %d has run %d times", x, runs.runs(x))
			}
		}
	})
}
