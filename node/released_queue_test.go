//go:build e2e

package node_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"reflect"
	"strconv"
	"testing"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/testkit/needs"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/node/call"
	"github.com/meshnode/meshnode/protocol"
)

// These declarations match those of testdata/155df3e6e.go, except that the square no longer fails.
const releasedQueued = 80

type releasedSample struct {
	Text    string
	Bytes   []byte          `json:",omitempty"`
	Number  float64         `json:",omitempty"`
	Weights map[float64]int `json:",omitempty"`
}

var (
	releasedSamples = []releasedSample{
		{Text: "<é\u2028\ufffd>", Number: 0.1},
		{Bytes: []byte{0, 255}},
		{Text: "caf\xe9.txt"},
		{Number: math.Inf(1)},
		{Weights: map[float64]int{0.5: 1}},
	}
	releasedSquare = call.Define("square@1", func(_ context.Context, n int) (int, error) { return n * n, nil })
	releasedEcho   = call.Define("echo@1", func(_ context.Context, s releasedSample) (releasedSample, error) {
		return s, nil
	})
)

// TestReleasedQueue opens a node directory in which release 155df3e6e left parked and ended jobs, a schedule, keys, a
// lock and a trash, and a backup of that directory. See testdata/155df3e6e.sh for the details.
func TestReleasedQueue(t *testing.T) {
	t.Parallel()
	needs.Tools(t, "sh")
	for _, name := range []string{"node", "backup"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			checkReleasedQueue(t, name)
		})
	}
}

// TestReleasedPythonState calls the actor of release 155df3e6e, finishes its Python job, and finds its cached results.
func TestReleasedPythonState(t *testing.T) {
	t.Parallel()
	dir, offset := unpackReleasedStore(t, "155df3e6e.tar.gz")
	written := strconv.FormatInt(time.Now().Add(offset).Unix(), 10)
	n, _ := startReleasedStore(t, dir, offset)
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	if out, err := runReleasedScript(ctx, t, n, dir, "testdata/155df3e6e.py", "read", written); err != nil {
		t.Errorf("the script has ended with %v:\n%s", err, out)
	}
}

// checkReleasedQueue runs a node in one of the archive's two directories.
func checkReleasedQueue(t *testing.T, name string) {
	original, offset := unpackReleasedStore(t, "155df3e6e.tar.gz")
	text, err := os.ReadFile(filepath.Join(filepath.Dir(original), "calls.json"))
	must(t, err)
	var calls releasedCalls
	must(t, json.Unmarshal(text, &calls))
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()

	dir := filepath.Join(filepath.Dir(original), name)
	cfg := node.Config{Dir: dir, Name: "desk", Funcs: call.Funcs(releasedSquare, releasedEcho)}
	n, stop := startReleasedConfig(t, cfg, offset)
	must(t, n.Resume(ctx))  // a backup starts paused
	count := len(calls) + 5 // with the scripts and the schedule
	if name == "node" {
		count += 2 // the actor and the Python job
	}
	jobs := map[string]protocol.CID{}
	for _, job := range awaitJobs(ctx, t, n, count) {
		jobs[job.Name] = job.Job
	}
	n.EndLeases()
	for range 2 {
		_, err := n.Collect(ctx, node.CollectOptions{All: true}) // it must keep all that is read below
		must(t, err)
	}

	t.Run("keys", func(t *testing.T) { checkReleasedKeys(t, n, "config/") })
	t.Run("lock", func(t *testing.T) { checkReleasedLock(ctx, t, n) })
	t.Run("trash", func(t *testing.T) { checkReleasedTrash(ctx, t, n) })
	t.Run("ended scripts", func(t *testing.T) { checkReleasedScripts(ctx, t, n, jobs) })
	t.Run("samples", func(t *testing.T) { calls.checkSamples(ctx, t, n) })
	t.Run("failed item", func(t *testing.T) { calls.checkFailedItem(ctx, t, n) })
	t.Run("parked calls", func(t *testing.T) {
		for i := range releasedQueued {
			wantReturned(ctx, t, releasedSquare.Job(n, calls[fmt.Sprint("queued ", i)]), i*i)
		}
	})
	for _, job := range []string{calls["delayed"], calls["backoff"], jobs["later"].String(), jobs["last"].String()} {
		id, err := protocol.ParseCID(job)
		must(t, err)
		if status, err := n.JobStatus(ctx, id); err != nil || status.State == protocol.StateFinal {
			t.Errorf("before its time, a job is %+v, %v", status, err)
		}
	}

	stop()
	n, _ = startReleasedConfig(t, cfg, offset+90*time.Minute)
	t.Run("delayed calls", func(t *testing.T) {
		wantReturned(ctx, t, releasedSquare.Job(n, calls["delayed"]), 36)
		wantReturned(ctx, t, releasedSquare.Job(n, calls["backoff"]), 25)
	})
	t.Run("delayed scripts", func(t *testing.T) {
		wantText(t, awaitResult(ctx, t, n, jobs["later"]), "an hour later\n")
		wantText(t, awaitResult(ctx, t, n, jobs["last"]), "after the other\n")
	})
	t.Run("schedule", func(t *testing.T) { awaitSecondRun(ctx, t, n, jobs["hourly"], "on the hour\n") })
	if checked, err := n.Check(ctx, 0, nil); err != nil || len(checked.Lost) > 0 {
		t.Errorf("Check returned %+v, %v", checked, err)
	}
}

// checkReleasedLock renews the lock, which only its last holder can.
func checkReleasedLock(ctx context.Context, t *testing.T, n *node.Node) {
	for holder, want := range map[string]bool{"ada": true, "grace": false} {
		got, err := n.Leases().Lock(ctx, api.LockRequest{Op: api.LockRenew, Path: "/ledger.db", Holder: holder})
		if err != nil || got != want {
			t.Errorf("the renewal of %s returned %t, %v", holder, got, err)
		}
	}
}

func checkReleasedScripts(ctx context.Context, t *testing.T, n *node.Node, jobs map[string]protocol.CID) {
	wantText(t, awaitResult(ctx, t, n, jobs["done"]), "the script has ended\n")

	var runs []node.LogEntry
	must(t, n.Logs(ctx, jobs["broken"], func(e node.LogEntry) error {
		if e.Stage == "script" {
			runs = append(runs, e)
		}
		return nil
	}))
	if len(runs) != 1 || runs[0].CommandsFailed != 1 {
		t.Fatalf("the failed script has the runs %+v, want one that has failed", runs)
	}
	wantText(t, runs[0].Log, "the script has failed\n")
}

// checkSamples reads results and items in both of the release's notations, and finds the waiting calls by their keys.
func (c releasedCalls) checkSamples(ctx context.Context, t *testing.T, n *node.Node) {
	for i, want := range releasedSamples {
		wantReturned(ctx, t, releasedEcho.Job(n, c[fmt.Sprint("ended sample ", i)]), want)

		job, err := releasedEcho.Submit(ctx, n, releasedSample{Text: "another"}, call.Key(fmt.Sprint("<é\xff>", i)))
		must(t, err)
		if id := c[fmt.Sprint("waiting sample ", i)]; job.ID != id {
			t.Errorf("the key of sample %d gives job %s, want %s", i, job.ID, id)
		}
		wantReturned(ctx, t, job, want)
	}
	wantReturned(ctx, t, releasedEcho.JobAll(n, c["all samples"]), releasedSamples)
}

// checkFailedItem reads a job of which one item has failed, and retries that item.
func (c releasedCalls) checkFailedItem(ctx context.Context, t *testing.T, n *node.Node) {
	job := releasedSquare.JobAll(n, c["partial"])
	values, err := job.Wait(ctx)
	if failures, _ := errors.AsType[call.Errors](err); len(failures) != 1 || !reflect.DeepEqual(values, []int{4, 0, 16}) {
		t.Fatalf("the job returned %v, %v", values, err)
	}
	wantText(t, err.Error(), "the number is negative")

	retried, err := job.Retry(ctx)
	must(t, err)
	wantReturned(ctx, t, retried, []int{4, 9, 16})
}

// awaitSecondRun waits until a schedule has run again, and checks the logs of all its runs.
func awaitSecondRun(ctx context.Context, t *testing.T, n *node.Node, job protocol.CID, want string) {
	runs := map[string]node.LogEntry{}
	var err error
	hasRunAgain := func() bool {
		err = n.Logs(ctx, job, func(e node.LogEntry) error {
			runs[e.Task] = e
			return nil
		})
		return len(runs) > 1
	}
	if !lifetime.Poll(ctx, 20*time.Millisecond, hasRunAgain) {
		t.Fatalf("the schedule has not run again: %+v, %v", runs, err)
	}
	for _, run := range runs {
		if run.Failed != "" || run.CommandsFailed > 0 {
			t.Errorf("a run failed: %+v", run)
		}
		wantText(t, run.Log, want)
	}
}

func wantReturned[T any](ctx context.Context, t *testing.T, job *call.Job[T], want T) {
	t.Helper()
	if got, err := job.Wait(ctx); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("job %s returned %#v, %v; want %#v", job.ID, got, err, want)
	}
}
