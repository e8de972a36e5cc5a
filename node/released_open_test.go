//go:build e2e

package node_test

import (
	"bufio"
	"context"
	"io"
	"net/http"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/testkit/needs"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

// TestReleasedOpenWork continues a service, a schedule with a Python environment, a job in an image and a
// job with ranks, all of which release 78c05abf left open. See testdata/78c05abf.sh for the details.
func TestReleasedOpenWork(t *testing.T) {
	t.Parallel()
	needs.Tools(t, "sh", "cat", "mv")
	dir, offset := unpackReleasedStore(t, "78c05abf.tar.gz")
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()

	// Garbage is collected first, so that only what the jobs retain is left.
	n, stop := startReleasedStore(t, dir, offset+30*time.Minute)
	jobs := map[string]protocol.CID{}
	for _, job := range awaitJobs(ctx, t, n, 4) {
		jobs[job.Name] = job.Job
	}
	n.EndLeases()
	for range 2 {
		_, err := n.Collect(ctx, node.CollectOptions{All: true})
		must(t, err)
	}
	must(t, n.Pause(ctx, 0)) // until the socket is served, through which a task gets its environment
	stop()

	offset += time.Hour // the schedule's second run and the job in the image are due

	// Without the laptop, the desk would hold its jobs for protocol.Grace. The laptop is paused, so that the desk
	// runs them.
	laptop, _ := startReleasedNode(t, "laptop", filepath.Join(dir, "..", "laptop"), offset)
	must(t, laptop.Pause(ctx, 0))
	n, _ = startReleasedStore(t, dir, offset)
	awaitJobs(ctx, t, n, len(jobs))
	must(t, laptop.Meet(ctx, n.Status().Addrs[0]))
	serveSocket(t, n, dir)
	must(t, n.Resume(ctx))

	t.Run("service", func(t *testing.T) { checkReleasedService(ctx, t, n) })
	t.Run("schedule", func(t *testing.T) { checkReleasedSchedule(ctx, t, n, jobs["hourly"]) })
	t.Run("image", func(t *testing.T) {
		needsLabel(t, n, protocol.LabelImages)
		if runtime.GOARCH != "amd64" {
			needs.NotRun(t, "the stored image is for amd64")
		}
		wantText(t, awaitResult(ctx, t, n, jobs["image"]), "from the upper layer\n")
	})
	t.Run("ranks", func(t *testing.T) {
		needsLabel(t, n, protocol.LabelRankNetwork)
		must(t, laptop.Resume(ctx))
		report := awaitResult(ctx, t, n, jobs["ranks"])
		wantText(t, report, "rank 0 of 2 started at step 1\nrank 0 of 2 started at step 4\n")
		wantText(t, report, "rank 1 of 2 started at step 4\n")
	})
}

func checkReleasedService(ctx context.Context, t *testing.T, n *node.Node) {
	needs.Tools(t, "python3")
	needsLabel(t, n, protocol.LabelAccess)
	conn, err := n.DialJob(ctx, node.TaskRef{Job: "web"}, 0)
	must(t, err)
	defer conn.Close()
	_, err = io.WriteString(conn, "GET /page.txt HTTP/1.0\r\n\r\n")
	must(t, err)
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	must(t, err)
	defer response.Body.Close()
	page, err := io.ReadAll(response.Body)
	must(t, err)
	wantText(t, string(page), "from the service\n")
}

// checkReleasedSchedule reads the logs of the release's run and of the one that is due now.
func checkReleasedSchedule(ctx context.Context, t *testing.T, n *node.Node, job protocol.CID) {
	if err := exec.Command("python3.11", "-c", "").Run(); err != nil {
		needs.NotRun(t, "the stored environment needs python3.11: %v", err)
	}
	awaitSecondRun(ctx, t, n, job, "from a package, from the tree, from the project, emases nepo\n")
}

// needsLabel calls needs.NotRun unless the node has found that a feature works on this machine.
func needsLabel(t *testing.T, n *node.Node, label string) {
	t.Helper()
	for _, p := range n.Peers() {
		if p.Self && !slices.Contains(p.Capabilities, label) {
			needs.NotRun(t, "a node lacks the label %s here; meshnode doctor says why", label)
		}
	}
}

func wantText(t *testing.T, output, want string) {
	t.Helper()
	if !strings.Contains(output, want) {
		t.Errorf("the output is %q, want it to contain %q", output, want)
	}
}
