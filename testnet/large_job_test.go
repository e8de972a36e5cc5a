package testnet_test

import (
	"context"
	"fmt"
	"io"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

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
