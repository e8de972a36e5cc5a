//go:build e2e

package call_test

import (
	"context"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/node/call"
	"github.com/meshnode/meshnode/testnet"
)

func TestCallSurvivesRollingDeploy(t *testing.T) {
	v1, v2 := versioned("scale@1", 2), versioned("scale@2", 3)
	simulate(t, 3, []call.Definition{v1}, func(t *testing.T, ctx context.Context, net *testnet.Net) {
		running := must(v1.Submit(ctx, net.Node(0), 1, call.Key("k")))(t)
		delayed := must(v1.Submit(ctx, net.Node(0), 2, call.After(time.Minute)))(t)
		want := map[string]int{running.ID: 2, delayed.ID: 4}
		for i := range 3 {
			net.SetFuncs(i, call.Funcs(v1, v2))
			restart(t, ctx, net, i)
			want[must(v2.Submit(ctx, net.Node(i), 10+i))(t).ID] = 3 * (10 + i)
		}

		if again := must(v2.Submit(ctx, net.Node(1), 1, call.Key("k")))(t); again.ID != running.ID {
			t.Error("the new version has keys of its own")
		}
		for id, value := range want {
			if got, err := v2.Job(net.Node(1), id).Wait(ctx); got != value || err != nil {
				t.Errorf("got %d, %v; want %d", got, err, value)
			}
		}
	})
}

// TestKeyOutlivesItsSubmitter interrupts submissions at every step, and repeats them on another node.
func TestKeyOutlivesItsSubmitter(t *testing.T) {
	f := call.Define("length@1", func(_ context.Context, text string) (int, error) { return len(text), nil })
	simulate(t, 4, []call.Definition{f}, func(t *testing.T, ctx context.Context, net *testnet.Net) {
		const keys = 24
		adopted := 0
		for i := range keys {
			first, key := strings.Repeat("x", 1+i%2*50_000), call.Key(strconv.Itoa(i))
			brief, cancel := context.WithTimeout(ctx, time.Duration(i)*500*time.Microsecond)
			_, err := f.Submit(brief, net.Node(0), first, key)
			cancel()

			got := must(run(ctx, f, net.Node(1), "", key))(t)
			if got != len(first) && (got != 0 || err == nil) {
				t.Errorf("key %d: got %d after the error %v", i, got, err)
			}
			if got != 0 && err != nil {
				adopted++
			}
		}
		if jobs := must(net.Node(2).Jobs(ctx))(t); len(jobs) != keys || adopted == 0 {
			t.Errorf("%d keys have made %d jobs, of which %d were interrupted", keys, len(jobs), adopted)
		}
	})
}
