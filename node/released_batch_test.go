//go:build e2e

package node_test

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/testkit/needs"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/node/socket"
	"github.com/meshnode/meshnode/protocol"
)

// TestReleasedBatchWork opens a node directory in which release cabddc15 left unfinished jobs, cached
// results and a secret. See testdata/cabddc15.sh for its contents.
func TestReleasedBatchWork(t *testing.T) {
	t.Parallel()
	needs.Tools(t, "sh", "cat", "mv", "printenv")
	dir, offset := unpackReleasedStore(t, "cabddc15.tar.gz")
	written := time.Now().Add(offset)
	n, _ := startReleasedStore(t, dir, offset)
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	jobs := map[string]protocol.CID{}
	for _, job := range awaitJobs(ctx, t, n, 2) {
		jobs[job.Name] = job.Job
	}

	t.Run("script", func(t *testing.T) {
		const want = "started at step 4 with a token of 11 characters\n"
		if got := awaitResult(ctx, t, n, jobs["count"]); !strings.Contains(got, want) {
			t.Errorf("the script's report is %q, want it to contain %q", got, want)
		}
	})
	t.Run("secret", func(t *testing.T) {
		job, err := n.Submit(ctx, node.JobSpec{
			Map:    api.ProgramSpec{Kind: protocol.Exec, Command: "printenv TOKEN | tr a-z A-Z"},
			Inputs: []string{"testdata/cabddc15.sh"}, Secrets: []string{"TOKEN"},
		}, nil)
		if err != nil {
			t.Fatal(err)
		}
		if got := awaitResult(ctx, t, n, job); got != "OPEN SESAME\n" {
			t.Errorf("the secret is %q", got)
		}
	})
	t.Run("python", func(t *testing.T) {
		out, err := runReleasedScript(ctx, t, n, dir, "testdata/cabddc15.py", "read", strconv.FormatInt(written.Unix(), 10))
		if err != nil || len(out) > 0 {
			t.Errorf("reading the job and the cached results: %v\n%s", err, out)
		}
	})
}

// runReleasedScript runs a Python script with the current package against the node in dir, and returns
// its output.
func runReleasedScript(ctx context.Context, t *testing.T, n *node.Node, dir string, args ...string) ([]byte, error) {
	t.Helper()
	python := needs.Python311(t) // which wrote the directory's jobs
	serveSocket(t, n, dir)
	cmd := exec.CommandContext(ctx, python, append([]string{"-B"}, args...)...)
	cmd.Env = append(os.Environ(), "MESHNODE_DIR="+dir, "PYTHONPATH=../python", "XDG_CACHE_HOME="+t.TempDir())
	return cmd.CombinedOutput()
}

// awaitResult returns the result of a job that must succeed.
func awaitResult(ctx context.Context, t *testing.T, n *node.Node, job protocol.CID) string {
	t.Helper()
	if status, err := n.Wait(ctx, job, nil); err != nil || status.State != protocol.StateFinal {
		t.Fatalf("the job ended as %+v, %v", status, err)
	}
	var result bytes.Buffer
	if _, err := n.Result(ctx, job, &result); err != nil {
		t.Fatal(err)
	}
	return result.String()
}

// serveSocket serves the socket API of the node in dir until the test ends.
func serveSocket(t *testing.T, n *node.Node, dir string) {
	t.Helper()
	served := make(chan error, 1)
	go func() { served <- socket.Serve(t.Context(), n) }()
	t.Cleanup(func() {
		if err := <-served; err != nil {
			t.Errorf("serving the socket: %v", err)
		}
	})
	for deadline, ticks := time.Now().Add(time.Minute), time.Tick(10*time.Millisecond); ; <-ticks {
		if _, err := os.Stat(dir + "/meshnode.sock"); err == nil {
			return
		} else if time.Now().After(deadline) {
			t.Fatal(err)
		}
	}
}
