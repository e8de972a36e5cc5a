//go:build e2e

package node_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/internal/testkit/needs"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// TestReleasedRunningWork opens a node directory in which release ae114bf3 left a joined file, an event journal,
// a checkpoint directory, sealed variables, and preemptible and sticky jobs. See testdata/ae114bf3.sh for
// the details.
func TestReleasedRunningWork(t *testing.T) {
	t.Parallel()
	needs.Tools(t, "sh", "cat", "env", "grep", "sleep", "python3")
	dir, offset := unpackReleasedStore(t, "ae114bf3.tar.gz")
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()

	postponeCheckpointLeases(t, dir, -offset)
	n, _ := startReleasedStore(t, dir, offset)
	jobs := map[string]protocol.CID{}
	for _, job := range awaitJobs(ctx, t, n, 4) {
		jobs[job.Name] = job.Job
	}

	t.Run("events", func(t *testing.T) { checkReleasedEvents(ctx, t, n) }) // before a collection erases their job
	t.Run("joined file", func(t *testing.T) { checkReleasedJoinedFile(ctx, t, n, dir) })
	t.Run("checkpoint directory", func(t *testing.T) {
		wantText(t, awaitResult(ctx, t, n, jobs["train"]), "resumed at step 4 with the saved weights\n")
	})
	t.Run("sealed variables", func(t *testing.T) {
		wantText(t, awaitResult(ctx, t, n, jobs["sealed"]), "FAVORITE_COLOR=ultramarine\na token of 11 characters\n")
	})
	t.Run("sticky", func(t *testing.T) { checkReleasedSticky(ctx, t, n) })
	t.Run("preemptible", func(t *testing.T) { checkReleasedPreemptible(ctx, t, n, jobs["filler"]) })
}

// postponeCheckpointLeases adds the age of a node directory to the leases of its checkpoints. A collection
// compares leases with the system's clock, which the offset of startReleasedStore does not shift.
func postponeCheckpointLeases(t *testing.T, dir string, age time.Duration) {
	t.Helper()
	store, err := storage.Open(filepath.Join(dir, "store"))
	must(t, err)
	defer func() { must(t, store.Close()) }()

	var leases []storage.Lease
	err = store.LeasesUnder(replica.CheckpointLeasePrefix, func(l storage.Lease) error {
		l.Until = l.Until.Add(age)
		leases = append(leases, l)
		return nil
	})
	if err != nil || len(leases) == 0 {
		t.Fatalf("the store has %d leases of checkpoints: %v", len(leases), err)
	}
	must(t, store.LeaseAll(leases))
}

// checkReleasedJoinedFile reads the only pin after a collection. The store has its leaves only as one file.
func checkReleasedJoinedFile(ctx context.Context, t *testing.T, n *node.Node, dir string) {
	var want []byte
	for _, line := range []string{"part 01\n", "part 02\n", "part 03\n"} {
		want = append(want, strings.Repeat(line, 1<<17)...)
	}
	_, err := n.Collect(ctx, node.CollectOptions{All: true})
	must(t, err)

	names, err := filepath.Glob(filepath.Join(dir, "store", "joined", "*"))
	must(t, err)
	isJoined := slices.ContainsFunc(names, func(name string) bool {
		content, err := os.ReadFile(name)
		return err == nil && bytes.Equal(content, want)
	})
	if !isJoined {
		t.Errorf("none of %q has the file's content", names)
	}

	pins, err := n.Pins(ctx, "")
	if err != nil || len(pins) != 1 {
		t.Fatalf("Pins returned %+v, %v", pins, err)
	}
	var got bytes.Buffer
	must(t, n.Cat(ctx, pins[0].CID, &got))
	if !bytes.Equal(got.Bytes(), want) {
		t.Errorf("the file has %d bytes, which differ from the %d that were stored", got.Len(), len(want))
	}
	if checked, err := n.Check(ctx, 0, nil); err != nil || len(checked.Lost) > 0 {
		t.Errorf("Check returned %+v, %v", checked, err)
	}
}

// checkReleasedEvents reads an event whose job was removed, so that only the journal knows it.
func checkReleasedEvents(ctx context.Context, t *testing.T, n *node.Node) {
	if counts := n.EventCounts(); counts.Kinds[string(api.EventJobFailed)] != 1 {
		t.Errorf("the journal's totals are %+v, want one failed job", counts)
	}

	errFound := errors.New("found")
	err := n.Events(ctx, 100, func(e node.MeshEvent) error {
		if e.Kind == api.EventJobFailed && e.Name == "broken" {
			return errFound
		}
		return nil
	})
	if !errors.Is(err, errFound) {
		t.Errorf("the journal lacks the failure: %v", err)
	}
}

// checkReleasedSticky requests a page through a balancer, which sets a cookie only for a sticky service.
func checkReleasedSticky(ctx context.Context, t *testing.T, n *node.Node) {
	needsLabel(t, n, protocol.LabelAccess)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	ctx, cancel := context.WithCancel(ctx)
	forwarded := make(chan error, 1)
	go func() { forwarded <- n.ForwardService(ctx, "web", listener, nil) }()
	defer func() {
		cancel()
		t.Logf("the balancer has ended: %v", <-forwarded)
	}()

	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+listener.Addr().String()+"/page.txt", nil)
	must(t, err)
	request.Close = true
	response, err := http.DefaultClient.Do(request)
	must(t, err)
	defer response.Body.Close()
	page, err := io.ReadAll(response.Body)
	must(t, err)
	wantText(t, string(page), "from the service\n")
	wantText(t, response.Header.Get("Set-Cookie"), "meshnode-")
}

// checkReleasedPreemptible runs a job while the service and the preemptible script have the node's two slots.
func checkReleasedPreemptible(ctx context.Context, t *testing.T, n *node.Node, filler protocol.CID) {
	awaitFiller := func(what string, holds func(node.JobStatus) bool) {
		t.Helper()
		var status node.JobStatus
		var err error
		reached := lifetime.Poll(ctx, 20*time.Millisecond, func() bool {
			status, err = n.JobStatus(ctx, filler)
			return err == nil && holds(status)
		})
		if !reached {
			t.Fatalf("the script has not %s: %+v, %v", what, status, err)
		}
	}
	awaitFiller("started", func(s node.JobStatus) bool { return s.Running == 1 })

	job, err := n.Submit(ctx, node.JobSpec{
		Map: api.ProgramSpec{Kind: protocol.Exec, Command: "echo urgent"}, Inputs: []string{"testdata/ae114bf3.sh"},
	}, nil)
	must(t, err)
	wantText(t, awaitResult(ctx, t, n, job), "urgent\n")
	awaitFiller("given way and started again", func(s node.JobStatus) bool { return s.Preempted > 0 && s.Running == 1 })
}
