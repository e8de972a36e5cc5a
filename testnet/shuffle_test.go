//go:build e2e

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

// TestDrainWhileAJobEnds drains the only node that has a job's result. The job becomes final and frees
// its shuffles while the drain is still copying them.
func TestDrainWhileAJobEnds(t *testing.T) {
	t.Parallel()
	const resultSize = 1 << 20
	head := func(_ context.Context, in io.Reader, out, _ io.Writer) error {
		_, err := io.CopyN(out, in, resultSize)
		return err
	}
	funcs := map[string]node.Func{"copy": copyFunc, "head": head}
	simulate(t, testnet.Config{Nodes: 2, Brisk: true, Link: thinLink, Funcs: funcs}, func(t *testing.T, net *testnet.Net) {
		a := &attached{t: t, net: net}
		a.path, a.want, _ = numbers(t, 600_000)
		a.want = a.want[:resultSize]
		spec := node.JobSpec{Map: function("copy"), Reduce: new(function("head")), Inputs: []string{a.path}, Attached: true}
		a.job = mustSubmit(t, t.Context(), net.Node(0), spec)
		a.await(0, "had a result", func(st node.JobStatus) bool { return st.Root.Defined() })
		if st, err := net.Node(0).Drain(t.Context(), node.DrainOptions{}, nil); err != nil || st.Held != st.Roots {
			t.Fatalf("the drain ended with %+v, %v", st, err)
		}
		net.Kill(0)
		a.wantResult(1)
	})
}
