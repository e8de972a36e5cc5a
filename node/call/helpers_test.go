package call_test

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/node/call"
	"github.com/meshnode/meshnode/testnet"
)

// simulate runs a test on nodes of one slot, in virtual time.
func simulate(t *testing.T, nodes int, funcs []call.Definition, test func(*testing.T, context.Context, *testnet.Net)) {
	simulateWith(t, testnet.Config{Nodes: nodes, Funcs: call.Funcs(funcs...)}, test)
}

func simulateWith(t *testing.T, cfg testnet.Config, test func(*testing.T, context.Context, *testnet.Net)) {
	testnet.Simulate(t, cfg, func(t *testing.T, net *testnet.Net) {
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Minute)
		defer cancel()
		test(t, ctx, net)
	})
}

func must[T any](v T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
}

// run submits a call and waits for it.
func run[In, Out any](ctx context.Context, f *call.Func[In, Out], n call.Host, item In, options ...call.Option) (none Out, _ error) {
	job, err := f.Submit(ctx, n, item, options...)
	if err != nil {
		return none, err
	}
	return job.Wait(ctx)
}

func nap(ctx context.Context, d time.Duration) error {
	lifetime.Sleep(ctx, d)
	return ctx.Err()
}

func waitFor(t *testing.T, ctx context.Context, what string, holds func() bool) {
	t.Helper()
	if !lifetime.Poll(ctx, 100*time.Millisecond, holds) {
		t.Fatalf("timed out until %s", what)
	}
}

func restart(t *testing.T, ctx context.Context, net *testnet.Net, i int) {
	t.Helper()
	net.Kill(i)
	if err := net.Restart(ctx, i, testnet.KeepDisk); err != nil {
		t.Fatal(err)
	}
}

func upTo(n int) []int {
	items := make([]int, n)
	for i := range items {
		items[i] = i
	}
	return items
}

// tally records the nodes on which a function has run, by item.
type tally struct {
	mu    sync.Mutex
	nodes map[int][]peer.ID
}

// add returns the number of the item's runs so far.
func (y *tally) add(ctx context.Context, item int) int {
	y.mu.Lock()
	defer y.mu.Unlock()
	if y.nodes == nil {
		y.nodes = map[int][]peer.ID{}
	}
	y.nodes[item] = append(y.nodes[item], call.Node(ctx).ID())
	return len(y.nodes[item])
}

func (y *tally) runs(item int) int {
	y.mu.Lock()
	defer y.mu.Unlock()
	return len(y.nodes[item])
}

func (y *tally) distinctNodes(item int) int {
	y.mu.Lock()
	defer y.mu.Unlock()
	return len(slices.Compact(slices.Sorted(slices.Values(y.nodes[item]))))
}
