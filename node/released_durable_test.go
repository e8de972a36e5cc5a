//go:build e2e

package node_test

import (
	"bytes"
	"context"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/testkit/needs"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

// TestReleasedDurableWork opens a node directory in which release 38942461 left a spread file, a durable
// actor, checkpoints and a waiting Slurm job. See testdata/38942461.sh for its contents.
func TestReleasedDurableWork(t *testing.T) {
	t.Parallel()
	needs.Tools(t, "sh", "cat", "mv")
	dir, offset := unpackReleasedStore(t, "38942461.tar.gz")
	n, _ := startReleasedStore(t, dir, offset)
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	jobs := map[string]protocol.CID{}
	for _, job := range awaitJobs(ctx, t, n, 4) {
		jobs[job.Name] = job.Job
	}

	t.Run("checkpoint", func(t *testing.T) {
		const want = "started at step 1\nstarted at step 4\n"
		if got := awaitResult(ctx, t, n, jobs["count"]); !strings.Contains(got, want) {
			t.Errorf("the script's report is %q, want it to contain %q", got, want)
		}
	})
	t.Run("sbatch", func(t *testing.T) {
		got := awaitResult(ctx, t, n, jobs["report"])
		for _, want := range []string{"report 1 is blue from the project\n", "report 2 is blue from the project\n"} {
			if !strings.Contains(got, want) {
				t.Errorf("the array's report is %q, want it to contain %q", got, want)
			}
		}
	})
	t.Run("python", func(t *testing.T) {
		if out, err := runReleasedScript(ctx, t, n, dir, "testdata/38942461.py", "read"); err != nil {
			t.Errorf("calling the actor and reading the job: %v\n%s", err, out)
		}
	})
	t.Run("spread file", func(t *testing.T) { checkReleasedSpreadFile(t, n) })
}

// TestReleasedActorMoves drains the only node of an actor that release 38942461 created.
func TestReleasedActorMoves(t *testing.T) {
	t.Parallel()
	dir, _ := unpackReleasedStore(t, "38942461.tar.gz")
	first, stop := startReleasedStore(t, dir, 0) // an invitation needs the real time
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	key, err := first.KV().Get(ctx, "actors/ledger")
	must(t, err)
	id := string(key.Value)

	token, err := first.Invite(node.InviteOptions{})
	must(t, err)
	second, err := node.Start(ctx, node.Config{Dir: t.TempDir(), Listen: []string{"/ip4/127.0.0.1/tcp/0"}, Join: token, Testing: true})
	must(t, err)
	defer func() { must(t, second.Close()) }()
	if !lifetime.Poll(ctx, 10*time.Millisecond, func() bool { return first.Status().Peers > 0 }) {
		t.Fatal("the second node has not joined")
	}
	status, err := first.Drain(ctx, node.DrainOptions{Now: true, Stay: true, Force: true}, nil) // its jobs may have expired
	if err != nil || status.Stranded > 0 {
		t.Fatalf("the drain ended with %+v, %v", status, err)
	}
	stop()

	version, value, err := second.Registers().Read(ctx, id)
	if err != nil || !bytes.Contains(value, []byte("one")) || !bytes.Contains(value, []byte("two")) {
		t.Fatalf("the second node reads %q, %v", value, err)
	}
	_, err = second.Registers().Swap(ctx, id, version, value)
	must(t, err)
}

// checkReleasedSpreadFile collects garbage first, so that it reads only what the segments protect.
func checkReleasedSpreadFile(t *testing.T, n *node.Node) {
	n.EndLeases()
	for range 2 {
		_, err := n.Collect(t.Context(), node.CollectOptions{All: true})
		must(t, err)
	}
	var want strings.Builder
	for _, line := range []string{"part 01\n", "part 02\n", "part 03\n"} {
		want.WriteString(strings.Repeat(line, 1<<20/len(line)))
	}
	if got := textAt(t, n.Tree(), "/spread.txt"); got != want.String() {
		t.Errorf("the file holds %.40q (%d bytes), want %d bytes", got, len(got), want.Len())
	}
	info, err := n.Tree().Stat(t.Context(), "/spread.txt")
	must(t, err)
	infos := []node.FileInfo{info}
	must(t, n.Tree().FindCopies(t.Context(), infos))
	segments := infos[0].Segments
	if segments == nil || segments.Count != 3 || segments.Copies != 1 {
		t.Errorf("the file's segments are %+v, want 3 with one copy", segments)
	}
}
