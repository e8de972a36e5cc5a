package testnet_test

import (
	"context"
	"io"
	"sync/atomic"
	"testing"
	"time"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/testnet"
)

// TestShuffleOfADepartingNode takes a node away between the maps and the reduce. Its shuffles are only
// in scratch files, so a restart recomputes them. A drain hands them over.
func TestShuffleOfADepartingNode(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		nodes      int
		depart     func(context.Context, *testnet.Net, int) error
		recomputes bool
	}{
		"restart": {1, func(ctx context.Context, net *testnet.Net, i int) error {
			return net.Restart(ctx, i, testnet.KeepDisk)
		}, true},
		"drain": {2, func(ctx context.Context, net *testnet.Net, i int) error {
			_, err := net.Node(i).Drain(ctx, node.DrainOptions{Now: true}, nil)
			net.Kill(i)
			return err
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			var maps, reduces atomic.Int64
			funcs := map[string]node.Func{
				"map": func(_ context.Context, in io.Reader, out, _ io.Writer) error {
					time.Sleep(time.Duration(maps.Add(1)) * time.Millisecond) // as in real time, no two receipts are equal
					_, err := io.Copy(out, in)
					return err
				},
				"reduce": func(ctx context.Context, in io.Reader, out, _ io.Writer) error {
					if reduces.Add(1) == 1 { // it runs on the node that departs
						<-ctx.Done()
						return ctx.Err()
					}
					_, err := io.Copy(out, in)
					return err
				},
			}
			simulate(t, testnet.Config{Nodes: c.nodes, Slots: 1, Funcs: funcs}, func(t *testing.T, net *testnet.Net) {
				path, want, line := numbers(t, 80_000)
				spec := node.JobSpec{
					Map: function("map"), Reduce: new(function("reduce")), Inputs: []string{path}, Split: 10_000 * line, Expire: 5 * time.Minute,
				}
				job, err := net.Node(0).Submit(t.Context(), spec, nil)
				if err != nil {
					t.Fatal(err)
				}
				eventually(t, "the reduce runs", func() bool { return reduces.Load() > 0 })
				before, reducer := maps.Load(), 0
				if net.Node(0).Status().Running == 0 {
					reducer = c.nodes - 1
				}
				if err := c.depart(t.Context(), net, reducer); err != nil {
					t.Fatal(err)
				}
				if got, _ := finish(t, t.Context(), net.Node(net.Alive()[0]), job); got != want {
					t.Errorf("the result has %d bytes, want %d", len(got), len(want))
				}
				if again := maps.Load() - before; (again > 0) != c.recomputes {
					t.Errorf("%d maps ran again", again)
				}
			})
		})
	}
}
