//go:build e2e

package testnet_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/testnet"
)

// TestLargeMap kills a coordinator during a job with more tasks than fit in one ledger page or one
// response. The result matches a sequential run, and the status and logs cover all tasks.
func TestLargeMap(t *testing.T) {
	t.Parallel()
	const lines = 1200
	net, ctx := start(t, testnet.Config{Nodes: 5, Funcs: largeFuncs()})
	path, want, split := numbers(t, lines)
	job, err := net.Node(0).Submit(ctx, node.JobSpec{Map: function("copy"), Inputs: []string{path}, Split: split}, nil)
	if err != nil {
		t.Fatal(err)
	}
	st, err := net.Node(0).JobStatus(ctx, job)
	if err != nil {
		t.Fatal(err)
	}
	victim, reader := net.Index(st.Stewards[0]), 0
	if victim == reader {
		reader = 1
	}
	got, end := finishWithKill(t, ctx, net, job, reader, victim)
	if got != want {
		t.Fatalf("the result has %d bytes, want %d", len(got), len(want))
	}
	if end.Total <= lines {
		t.Fatalf("%d tasks for %d lines", end.Total, lines)
	}
	logs := map[string]bool{}
	workers := map[peer.ID]bool{}
	if err := net.Node(reader).Logs(ctx, job, func(e node.LogEntry) error {
		if e.Stage == "map" {
			logs[e.Task], workers[e.Worker] = true, true
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	explanation, err := net.Node(reader).Explain(ctx, job, &protocol.Key{Index: lines - 1})
	if err != nil || explanation.Now.State != "done" || len(explanation.Runs) == 0 {
		t.Fatalf("incomplete explanation of the last task: %+v, %v", explanation, err)
	}
	if len(logs) < lines*9/10 || len(workers) < 3 {
		t.Fatalf("logs of %d of %d tasks, by %d nodes", len(logs), lines, len(workers))
	}
}

// TestLargeReduce kills a worker during a job with a multi-level merge tree.
func TestLargeReduce(t *testing.T) {
	t.Parallel()
	const lines = 1100
	net, ctx := start(t, testnet.Config{Nodes: 5, Funcs: largeFuncs()})
	path, _, split := numbers(t, lines)
	count := function("count")
	job, err := net.Node(1).Submit(ctx, node.JobSpec{
		Map: function("digit"), Combine: &count, Reduce: &count, Partitions: 2, Inputs: []string{path}, Split: split, Mode: protocol.Strict,
	}, nil)
	if err != nil {
		t.Fatal(err)
	}
	st, err := net.Node(1).JobStatus(ctx, job)
	if err != nil {
		t.Fatal(err)
	}
	victim := net.Index(worker(st, net))
	got, _ := finishWithKill(t, ctx, net, job, net.Index(st.Stewards[1]), victim)
	counts := map[string]string{}
	for line := range strings.Lines(got) {
		key, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "\t")
		counts[key] = value
	}
	for digit := range 10 {
		if key := fmt.Sprint(digit); counts[key] != fmt.Sprint(lines/10) {
			t.Fatalf("%s lines end in %s, want %d: %v", counts[key], key, lines/10, counts)
		}
	}
}
