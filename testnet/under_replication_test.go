//go:build e2e

package testnet_test

import (
	"testing"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/testnet"
)

// TestUnderReplicationIsCounted stops and restarts nodes. Every node reports how much data is
// under-replicated, and data with a single copy is replicated once a second node is available.
func TestUnderReplicationIsCounted(t *testing.T) {
	t.Parallel()
	net, ctx := start(t, testnet.Config{Nodes: 3, Funcs: map[string]node.Func{"copy": copyFunc}})
	path, _ := largeFile(t, 1)
	expect := func(what string, want node.Short) {
		t.Helper()
		var got node.Short
		defer func() {
			if t.Failed() {
				t.Logf("%s: got %+v, want %+v", what, got, want)
			}
		}()
		eventually(t, what, func() bool {
			for _, i := range net.Alive() {
				if got = net.Node(i).Short(ctx); got != want {
					return false
				}
			}
			return true
		})
	}
	net.Kill(2)
	if _, err := net.Node(0).Add(ctx, path, nil); err != nil {
		t.Fatal(err)
	}
	input, _, split := numbers(t, 4)
	job, err := net.Node(1).Submit(ctx, node.JobSpec{Map: function("copy"), Inputs: []string{input}, Split: split}, nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := net.Node(1).Wait(ctx, job, nil); err != nil {
		t.Fatal(err)
	}
	expect("two of three nodes have it", node.Short{Roots: 1, Copies: 2, Results: 1, Keeping: 2})
	net.Kill(1)
	expect("one node is left", node.Short{Roots: 1, Copies: 1, Results: 1, Keeping: 1})
	for _, back := range []int{2, 1} {
		if err := net.Restart(ctx, back, testnet.LoseDisk); err != nil {
			t.Fatal(err)
		}
		if back == 2 {
			expect("the last copies are replicated", node.Short{Roots: 1, Copies: 2, Results: 1, Keeping: 2})
		}
	}
	expect("all data is fully replicated", node.Short{Keeping: 3})
}
