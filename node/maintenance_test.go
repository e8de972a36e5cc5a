//go:build e2e

package node

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

// countCopies returns how many of the nodes hold a whole DAG.
func countCopies(t *testing.T, nodes []*Node, root protocol.CID) (copies int) {
	t.Helper()
	for _, n := range nodes {
		complete, err := n.core.Store.Complete(t.Context(), root)
		must(t, err)
		if complete {
			copies++
		}
	}
	return copies
}

// TestSpaceIsFreedAfterDrain checks that the copies that a drain makes do not outlive their files.
func TestSpaceIsFreedAfterDrain(t *testing.T) {
	t.Parallel()
	nodes, ctx := startMesh(t, 4), t.Context()
	tree, drained := nodes[0].Tree(), nodes[3]
	must(t, tree.Mkdir(ctx, "/data", 0o755, false))
	var roots []protocol.CID
	for i := range 16 {
		name := fmt.Sprint("/data/", i)
		info, err := tree.Write(ctx, FileInfo{Path: name, Mode: 0o644}, strings.NewReader(strings.Repeat(name, 1000)))
		must(t, err)
		roots = append(roots, info.CID)
	}
	status, err := drained.Drain(ctx, DrainOptions{Stay: true}, nil)
	must(t, err)
	if status.Roots == 0 {
		t.Fatal("the drained node held nothing")
	}
	for _, root := range roots {
		if got := countCopies(t, nodes[:3], root); got != 3 {
			t.Errorf("after the drain, the other nodes have %d copies of %s, want 3", got, root)
		}
	}
	must(t, drained.Undrain(ctx))
	must(t, tree.RemovePermanently(ctx, "/data", true))
	for i, n := range nodes {
		// A replica may get a tombstone a moment after Remove returns. The limit is well below the time
		// for which a former replica retains its pins.
		began := time.Now()
		waitFor(t, fmt.Sprint("node ", i, " is empty"), func() bool {
			_, err := n.Collect(ctx, CollectOptions{All: true})
			must(t, err)
			blocks, _ := n.core.Store.Stats()
			return blocks == 0
		})
		if took := time.Since(began); took > 15*time.Second {
			t.Errorf("node %d freed its space only after %v", i, took)
		}
	}
}

// TestDrainKeepsCopiesOfJob checks that a drain gives a job's result the number of copies that the job
// requested, which is not the default.
func TestDrainKeepsCopiesOfJob(t *testing.T) {
	for _, copies := range []int{1, 5} {
		t.Run(fmt.Sprint(copies), func(t *testing.T) {
			t.Parallel()
			nodes, ctx := startMesh(t, max(4, copies+1)), t.Context()
			path, _ := writeLines(t, 5000) // too large to travel in a receipt
			job, err := nodes[0].Submit(ctx, JobSpec{Map: ProgramSpec{Kind: protocol.Func, Func: "upper"}, Inputs: []string{path}, Copies: copies}, nil)
			must(t, err)
			status, err := nodes[0].Wait(ctx, job, nil)
			must(t, err)
			before := countCopies(t, nodes, status.Root)
			if before < copies || before > copies+1 { // the worker may have a copy in addition
				t.Fatalf("the result has %d copies, want %d", before, copies)
			}
			var others []*Node
			var drained *Node
			for _, n := range nodes {
				if drained == nil && countCopies(t, []*Node{n}, status.Root) == 1 {
					drained = n
				} else {
					others = append(others, n)
				}
			}
			_, err = drained.Drain(ctx, DrainOptions{Stay: true}, nil)
			must(t, err)
			if got := countCopies(t, others, status.Root); got != copies {
				t.Errorf("after the drain, the other nodes have %d copies, want %d", got, copies)
			}
		})
	}
}

// A task that writes for a long time sees many collections.
func TestCollectionSparesOutputOfRunningTask(t *testing.T) {
	t.Parallel()
	var want []byte
	for i := range 400_000 {
		want = fmt.Appendf(want, "line %d\n", i)
	}
	var n *Node
	var runs atomic.Int32
	n = startNode(t, nil, Config{Funcs: map[string]Func{"write": func(ctx context.Context, _ io.Reader, out, _ io.Writer) error {
		runs.Add(1)
		if _, err := out.Write(want); err != nil {
			return err
		}
		_, err := n.Collect(ctx, CollectOptions{All: true})
		return err
	}}})
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	input, _ := writeLines(t, 1)
	job, err := n.Submit(ctx, JobSpec{Map: ProgramSpec{Kind: "func", Func: "write"}, Inputs: []string{input}}, nil)
	must(t, err)
	_, err = n.Wait(ctx, job, nil)
	must(t, err)
	var got bytes.Buffer
	if _, err := n.Result(ctx, job, &got); err != nil || !bytes.Equal(got.Bytes(), want) || runs.Load() != 1 {
		t.Errorf("got %d of %d bytes after %d runs, %v", got.Len(), len(want), runs.Load(), err)
	}
}
