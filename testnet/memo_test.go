//go:build e2e

package testnet_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/testnet"
)

// record tracks which files the map function read and how often the reduce function ran.
type record struct {
	mu       sync.Mutex
	files    map[string]bool // keyed by the file's first word
	other    int
	sawJobID bool // a map task could see its job's ID
}

func (r *record) take() (files []string, other int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	files, other = slices.Sorted(maps.Keys(r.files)), r.other
	r.files, r.other = map[string]bool{}, 0
	return files, other
}

// funcs returns word count functions that record their executions in r.
func (r *record) funcs() map[string]node.Func {
	return map[string]node.Func{
		"words": func(ctx context.Context, in io.Reader, out, log io.Writer) error {
			text, err := io.ReadAll(in)
			words := strings.Fields(string(text))
			r.mu.Lock()
			r.files[words[0]] = true
			r.sawJobID = r.sawJobID || node.Getenv(ctx, "MESHNODE_JOB") != ""
			r.mu.Unlock()
			for _, w := range words {
				fmt.Fprintf(out, "%s\t1\n", w)
			}
			fmt.Fprintln(log, "read", words[0])
			return err
		},
		"count": func(ctx context.Context, in io.Reader, out, log io.Writer) error {
			r.mu.Lock()
			r.other++
			r.mu.Unlock()
			return countFunc(ctx, in, out, log)
		},
	}
}

// TestMemoReusesResults checks that with Memo, a second run from another node executes nothing,
// even after garbage collection. The result stays correct after a node dies, and changing one file
// reruns only the tasks that depend on it.
func TestMemoReusesResults(t *testing.T) {
	t.Parallel()
	const files = 20
	ran := &record{files: map[string]bool{}}
	net, ctx := start(t, testnet.Config{Nodes: 5, Funcs: ran.funcs()})
	write := func(dir string, i int, first string) {
		t.Helper()
		text := []byte(first)
		for j := range 20 + i%3*1000 { // some results are inlined in their receipts, and others are not
			text = fmt.Appendf(text, " word%d\n", j*(i+1))
		}
		if err := os.WriteFile(filepath.Join(dir, fmt.Sprintf("%02d.txt", i)), text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	count := func(on int, dir string, memo bool) (string, node.Explanation) {
		t.Helper()
		reduce := function("count")
		job, err := net.Node(on).Submit(ctx, node.JobSpec{
			Map: function("words"), Reduce: &reduce, Partitions: 2, Inputs: []string{dir}, Mode: protocol.Strict, Policy: protocol.Policy{Memo: memo},
		}, nil)
		if err != nil {
			t.Fatal(err)
		}
		text, _ := finish(t, ctx, net.Node(on), job)
		explanation, err := net.Node(on).Explain(ctx, job, nil)
		if err != nil {
			t.Fatal(err)
		}
		return text, explanation
	}
	a, b := t.TempDir(), t.TempDir() // the same files at different paths
	for i := range files {
		write(a, i, fmt.Sprint("file", i))
		write(b, i, fmt.Sprint("file", i))
	}
	want, _ := count(0, a, true)
	if read, other := ran.take(); len(read) != files || other == 0 {
		t.Fatalf("the first run read %d files and reduced %d times", len(read), other)
	}
	for i, again := range []func(){
		func() {},
		func() {
			for i := range 5 {
				//lint:ignore SA1019 leases must expire before collection can free blocks
				net.Node(i).EndLeases()
			}
			collectAll(t, ctx, net)
			collectAll(t, ctx, net)
		},
	} {
		again()
		got, explanation := count(3-i, b, true)
		if read, other := ran.take(); len(read) > 0 || other > 0 {
			t.Errorf("run %d read %q and reduced %d times", i+2, read, other)
		}
		if got != want {
			t.Errorf("run %d returned %d bytes that differ from the first run's %d", i+2, len(got), len(want))
		}
		for _, s := range explanation.Stages {
			if s.Kind != protocol.ConcatStage && s.Reused < s.Tasks {
				t.Errorf("run %d: stage %s reports %d of %d tasks as reused", i+2, s.Name, s.Reused, s.Tasks)
			}
		}
	}
	net.Kill(4) // results that only this node held are recomputed
	if got, _ := count(1, b, true); got != want {
		t.Errorf("after a death the result has %d bytes that differ from the first run's %d", len(got), len(want))
	}
	// If a node is too busy to answer a memo lookup in time, the task is recomputed, so retry.
	var got string
	var read []string
	var reduced int
	right := false
	for try := 0; try < 5 && !right; try++ {
		other := fmt.Sprint("other", try)
		write(b, 7, other)
		ran.take()
		got, _ = count(2, b, true)
		read, reduced = ran.take()
		right = slices.Equal(read, []string{other}) && reduced > 0
	}
	if !right {
		t.Errorf("with one file changed the last of five attempts read %q and reduced %d times", read, reduced)
	}
	if ran.sawJobID {
		t.Error("memoized tasks could see their job's ID")
	}
	if want, _ := count(2, b, false); got != want {
		t.Errorf("with one file changed the result has %d bytes that differ from the %d of a run without Memo", len(got), len(want))
	}
}

// TestMemoRequiresStrictMode checks that Memo is refused for programs that may be nondeterministic.
func TestMemoRequiresStrictMode(t *testing.T) {
	t.Parallel()
	net, ctx := start(t, testnet.Config{Nodes: 1, Funcs: map[string]node.Func{"copy": copyFunc}})
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, bytes.Repeat([]byte("x\n"), 3), 0o600); err != nil {
		t.Fatal(err)
	}
	_, err := net.Node(0).Submit(ctx, node.JobSpec{Map: function("copy"), Inputs: []string{path}, Policy: protocol.Policy{Memo: true}}, nil)
	if err == nil || !strings.Contains(err.Error(), "--mode strict") {
		t.Errorf("Submit returned %v, want a hint to use --mode strict", err)
	}
}
