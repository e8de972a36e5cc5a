package testnet_test

import (
	"context"
	"fmt"
	"io"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/testkit/needs"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/testnet"
)

// numbers writes a file of n numbered lines of equal length, and returns a split size that gives
// each line its own task.
func numbers(t *testing.T, n int) (path, text string, split int64) {
	t.Helper()
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, "line%07d\n", i)
	}
	return write(t, filepath.Join(t.TempDir(), "lines"), []byte(b.String())), b.String(), int64(b.Len() / n)
}

// copyFunc copies its input to its output and logs that it did.
func copyFunc(_ context.Context, in io.Reader, out, log io.Writer) error {
	text, err := io.ReadAll(in)
	if err == nil {
		_, err = out.Write(text)
	}
	fmt.Fprintln(log, "copied")
	return err
}

// countFunc sums the counts of each key in its sorted input.
func countFunc(_ context.Context, in io.Reader, out, _ io.Writer) error {
	text, err := io.ReadAll(in)
	if err != nil {
		return err
	}
	counts := map[string]int{}
	var keys []string
	for line := range strings.Lines(string(text)) {
		key, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "\t")
		if counts[key] == 0 {
			keys = append(keys, key)
		}
		n := 0
		fmt.Sscan(value, &n)
		counts[key] += n
	}
	for _, k := range keys {
		fmt.Fprintf(out, "%s\t%d\n", k, counts[k])
	}
	return nil
}

// lastDigitFunc emits the last digit of each line with a count of 1.
func lastDigitFunc(_ context.Context, in io.Reader, out, _ io.Writer) error {
	text, err := io.ReadAll(in)
	if err != nil {
		return err
	}
	for line := range strings.Lines(string(text)) {
		line = strings.TrimSuffix(line, "\n")
		fmt.Fprintf(out, "%s\t1\n", line[len(line)-1:])
	}
	return nil
}

func largeFuncs() map[string]node.Func {
	return map[string]node.Func{"copy": copyFunc, "count": countFunc, "digit": lastDigitFunc}
}

func function(name string) node.ProgramSpec { return node.ProgramSpec{Kind: protocol.Func, Func: name} }

// finishWithKill waits for a job on the node reader, and kills the node victim once a quarter of
// the tasks are done.
func finishWithKill(t *testing.T, ctx context.Context, net *testnet.Net, job protocol.CID, reader, victim int) (string, node.JobStatus) {
	t.Helper()
	killed := false
	if _, err := net.Node(reader).Wait(ctx, job, func(st node.JobStatus) {
		if !killed && st.Done >= st.Total/4 {
			killed = true
			net.Kill(victim)
		}
	}); err != nil {
		t.Fatal(err)
	}
	if !killed {
		t.Fatal("no node was killed")
	}
	return finish(t, ctx, net.Node(reader), job)
}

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

// TestMillionTasksWait submits eight jobs of 125,000 tasks each to a node that is blocked on the
// first, and checks that queued tasks use little memory.
func TestMillionTasksWait(t *testing.T) {
	needs.Time(t, "a million tasks are planned, which takes a minute")
	const (
		jobs  = 8
		tasks = 125_000
		most  = 600 // bytes of memory per task
	)
	wait := func(ctx context.Context, _ io.Reader, _, _ io.Writer) error {
		<-ctx.Done()
		return ctx.Err()
	}
	net, ctx := start(t, testnet.Config{Nodes: 1, Funcs: map[string]node.Func{"wait": wait}})
	path, _, split := numbers(t, tasks)
	before := heap()
	for i := range jobs {
		job, err := net.Node(0).Submit(ctx, node.JobSpec{Name: fmt.Sprint("queue ", i), Map: function("wait"), Inputs: []string{path}, Split: split}, nil)
		if err != nil {
			t.Fatal(err)
		}
		if st, err := net.Node(0).JobStatus(ctx, job); err != nil || st.Total < tasks {
			t.Fatalf("job %d has %d tasks, %v", i, st.Total, err)
		}
	}
	if each := (heap() - before) / (jobs * tasks); each > most {
		t.Errorf("a queued task uses %d bytes, want at most %d", each, most)
	} else {
		t.Logf("a queued task uses %d bytes", each)
	}
}

// heap returns the size of the live heap.
func heap() int64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}
