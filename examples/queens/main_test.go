//go:build e2e

package main

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/meshnode/meshnode/node/call"
	"github.com/meshnode/meshnode/testnet"
)

func TestSearchSpreadsAndOutlivesNode(t *testing.T) {
	var used sync.Map
	slowly := call.Define(queens().Name(), func(ctx context.Context, b Board) (int, error) {
		used.Store(call.Node(ctx).ID(), true)
		time.Sleep(100 * time.Millisecond) // computing takes no virtual time
		return solve(ctx, b)
	})
	testnet.Simulate(t, testnet.Config{Nodes: 4, Funcs: call.Funcs(slowly)}, func(t *testing.T, net *testnet.Net) {
		job, err := queens().Submit(t.Context(), net.Node(0), Board{Size: 8})
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		net.Kill(0)

		if total, err := queens().Job(net.Node(1), job.ID).Wait(t.Context()); total != 92 || err != nil {
			t.Errorf("got %d solutions, %v", total, err)
		}
		for i := range net.Len() {
			if _, ok := used.Load(net.Node(i).ID()); !ok {
				t.Errorf("node %d has had no subtask", i)
			}
		}
	})
}
