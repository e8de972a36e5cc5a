//go:build e2e

package node_test

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/core/job/recap"
	"github.com/meshnode/meshnode/internal/testkit/needs"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/node/call"
	"github.com/meshnode/meshnode/protocol"
)

// releasedOrder and the functions below match those of testdata/f4779dd9.go, except that they no longer fail.
type releasedOrder struct {
	Item  string
	Count int
}

var (
	releasedRepeat = call.Define("repeat@1", func(_ context.Context, o releasedOrder) (string, error) {
		return strings.Repeat(o.Item, max(0, o.Count)), nil
	})
	releasedFetch = call.Define("fetch@1", func(ctx context.Context, ref call.Ref[string]) (string, error) {
		return ref.Get(ctx)
	})
	releasedFragile = call.Define("fragile@1", func(_ context.Context, item string) (string, error) {
		return "unbroken " + item, nil
	})
)

// TestReleasedCallsAndBackup opens a node directory in which release f4779dd9 left durable calls, a trash, people and
// usage, and a backup of that directory. See testdata/f4779dd9.sh for the details.
func TestReleasedCallsAndBackup(t *testing.T) {
	t.Parallel()
	needs.Tools(t, "sh", "cat", "env", "grep")
	for _, name := range []string{"node", "backup"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			checkReleasedCopy(t, name)
		})
	}
}

// TestReleasedBackupIsUpdated backs the node up to the release's backup, and starts from that.
func TestReleasedBackupIsUpdated(t *testing.T) {
	t.Parallel()
	dir, offset := unpackReleasedStore(t, "f4779dd9.tar.gz")
	backup := filepath.Join(filepath.Dir(dir), "backup")
	n, stop := startReleasedStore(t, dir, offset)
	_, err := n.KV().Put(t.Context(), "added", []byte("later"))
	must(t, err)
	_, err = n.Backup(t.Context(), backup, nil)
	must(t, err)
	stop()

	n, _ = startReleasedStore(t, backup, offset)
	if got, err := n.KV().Get(t.Context(), "added"); err != nil || string(got.Value) != "later" {
		t.Errorf("the new key is %+v, %v", got, err)
	}
	checkReleasedTrash(t.Context(), t, n)
	checkReleasedPeople(t, n)
}

// checkReleasedCopy runs a node in one of the archive's two directories.
func checkReleasedCopy(t *testing.T, name string) {
	original, offset := unpackReleasedStore(t, "f4779dd9.tar.gz")
	dir := filepath.Join(filepath.Dir(original), name)
	redateUsage(t, dir)
	text, err := os.ReadFile(filepath.Join(filepath.Dir(original), "calls.json"))
	must(t, err)
	var calls releasedCalls
	must(t, json.Unmarshal(text, &calls))
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()

	cfg := node.Config{Dir: dir, Name: "desk", Funcs: call.Funcs(releasedRepeat, releasedFetch, releasedFragile)}
	n, stop := startReleasedConfig(t, cfg, offset)
	isBackup := name == "backup"
	if paused := n.Status().Paused; (paused != nil && paused.Requested) != isBackup {
		t.Errorf("the node's pause is %+v, but only a backup starts paused", paused)
	}
	must(t, n.Resume(ctx))

	count := len(calls) + 1 // with the script
	if !isBackup {
		count++ // the call that crashed the node
	}
	jobs := map[string]protocol.CID{}
	for _, job := range awaitJobs(ctx, t, n, count) {
		jobs[job.Name] = job.Job
	}
	_, err = n.Collect(ctx, node.CollectOptions{All: true}) // it must keep all that is read below
	must(t, err)

	t.Run("keys", func(t *testing.T) { calls.checkKeys(ctx, t, n) })
	t.Run("ended calls", func(t *testing.T) { calls.checkEnded(ctx, t, n) })
	t.Run("waiting calls", func(t *testing.T) { calls.checkWaiting(ctx, t, n) })
	t.Run("trash", func(t *testing.T) { checkReleasedTrash(ctx, t, n) })
	t.Run("people", func(t *testing.T) { checkReleasedPeople(t, n) })
	t.Run("usage", func(t *testing.T) { checkReleasedUsage(ctx, t, n) })
	t.Run("provenance", func(t *testing.T) { checkReleasedProvenance(ctx, t, n, jobs["train"]) })
	if !isBackup {
		t.Run("crash", func(t *testing.T) { checkReleasedCrash(ctx, t, n, jobs["fragile@1"]) })
	}
	if p, err := releasedRepeat.Job(n, calls["delayed"]).Progress(ctx); err != nil || p.State != protocol.StatePending {
		t.Errorf("before its time, the delayed call is %+v, %v", p, err)
	}

	stop()
	n, _ = startReleasedConfig(t, cfg, offset+2*time.Hour)
	t.Run("delayed call", func(t *testing.T) {
		wantValue(ctx, t, releasedRepeat.Job(n, calls["delayed"]), "delayed delayed ")
	})
	t.Run("delayed script", func(t *testing.T) {
		result := awaitResult(ctx, t, n, jobs["train"]) // it has a frame for each write
		wantText(t, result, "from the project\nwith a change\n")
		wantText(t, result, "FAVORITE_COLOR=ultramarine\n")
	})
	if checked, err := n.Check(ctx, 0, nil); err != nil || len(checked.Lost) > 0 {
		t.Errorf("Check returned %+v, %v", checked, err)
	}
}

// redateUsage renames the files of usage, one for each day, so that the last is today's. Usage follows the system's
// clock, not the shifted one, and expires after 400 days.
func redateUsage(t *testing.T, dir string) {
	t.Helper()
	pages, err := filepath.Glob(filepath.Join(dir, "usage", "????-??-??"))
	must(t, err)
	day := time.Now().UTC()
	for _, page := range slices.Backward(pages) {
		must(t, os.Rename(page, filepath.Join(dir, "usage", day.Format(time.DateOnly))))
		day = day.AddDate(0, 0, -1)
	}
}

// releasedCalls maps the names that testdata/f4779dd9.go gives its calls to the IDs of their jobs.
type releasedCalls map[string]string

// checkKeys submits other items under the release's keys. The key "retried" has passed from a canceled job to its retry.
func (c releasedCalls) checkKeys(ctx context.Context, t *testing.T, n *node.Node) {
	for _, key := range []string{"ended", "keyed", "retried"} {
		job, err := releasedRepeat.Submit(ctx, n, releasedOrder{"another item", 1}, call.Key(key))
		if err != nil || job.ID != c[key] {
			t.Errorf("the key %q gives %+v, %v; want job %s", key, job, err, c[key])
		}
	}
}

func (c releasedCalls) checkEnded(ctx context.Context, t *testing.T, n *node.Node) {
	wantValue(ctx, t, releasedRepeat.Job(n, c["ended"]), "ended ended ")

	_, err := releasedRepeat.Job(n, c["failed"]).Wait(ctx)
	var failure *call.Error
	if !errors.As(err, &failure) || !strings.Contains(failure.Text, "the count is negative") {
		t.Errorf("the failed call returned %v", err)
	}
	if _, err := releasedRepeat.Job(n, c["canceled"]).Wait(ctx); !errors.Is(err, call.ErrCanceled) {
		t.Errorf("the canceled call returned %v", err)
	}
}

func (c releasedCalls) checkWaiting(ctx context.Context, t *testing.T, n *node.Node) {
	wantValue(ctx, t, releasedRepeat.Job(n, c["waiting"]), "waiting waiting ")
	wantValue(ctx, t, releasedRepeat.Job(n, c["keyed"]), "keyed keyed ")
	wantValue(ctx, t, releasedRepeat.Job(n, c["retried"]), "retried retried ")
	wantValue(ctx, t, releasedRepeat.Job(n, c["large"]), strings.Repeat("large ", 4000))
	wantValue(ctx, t, releasedFetch.Job(n, c["shared"]), "a shared value")
}

func wantValue(ctx context.Context, t *testing.T, job *call.Job[string], want string) {
	t.Helper()
	if got, err := job.Wait(ctx); err != nil || got != want {
		t.Errorf("the call returned %.40q, %v; want %.40q", got, err, want)
	}
}

func checkReleasedTrash(ctx context.Context, t *testing.T, n *node.Node) {
	tree := n.Tree()
	if entries, err := tree.Trash(ctx, "/"); err != nil || len(entries) != 2 {
		t.Fatalf("Trash returned %+v, %v; want two entries", entries, err)
	}
	_, err := tree.Restore(ctx, "/reports", node.RestoreOptions{}, nil)
	must(t, err)
	_, err = tree.Restore(ctx, "/notes.txt", node.RestoreOptions{Force: true}, nil)
	must(t, err)

	for name, want := range map[string]string{"reports/q1.txt": "the first quarter\n", "notes.txt": "the first version\n"} {
		if got, err := tree.FS(ctx).ReadFile(name); err != nil || string(got) != want {
			t.Errorf("%s holds %q, %v; want %q", name, got, err, want)
		}
	}
}

func checkReleasedPeople(t *testing.T, n *node.Node) {
	members := n.Admitted()
	if len(members) != 2 {
		t.Errorf("the members are %+v, want two", members)
	}
	for _, member := range members {
		want := node.Ownership{Person: "ada"}
		if member.ID == n.ID() {
			want.Person = "grace"
		}
		if member.Ownership != want {
			t.Errorf("the ownership of %s is %+v, want %+v", member.ID, member.Ownership, want)
		}
	}

	// Only the mark that announced its restart says that the laptop is portable.
	peers := n.Peers()
	if !slices.ContainsFunc(peers, func(p node.Peer) bool { return p.Name == "laptop" && p.Portable }) {
		t.Errorf("the peers are %+v, want a portable laptop", peers)
	}
}

// checkReleasedUsage finds the two seconds of a job that was removed, so that only the record of usage knows them.
func checkReleasedUsage(ctx context.Context, t *testing.T, n *node.Node) {
	report, err := n.People().Usage(ctx, time.Now().AddDate(0, 0, -7))
	must(t, err)
	var seconds float64
	for _, row := range report.Rows {
		if row.Person == "ada" && row.Node == n.ID() {
			seconds += row.CPUHours * time.Hour.Seconds()
		}
	}
	if seconds < 1 || len(report.Missing) > 0 {
		t.Errorf("ada has used %.1f seconds, want about two: %+v", seconds, report)
	}
}

func checkReleasedProvenance(ctx context.Context, t *testing.T, n *node.Node, script protocol.CID) {
	source := struct {
		*node.Node
		*node.Batch
	}{n, n.Batch()}
	setup, err := recap.ReadSetup(ctx, source, script)
	must(t, err)
	if filepath.Base(setup.Project) != "project" || len(setup.Commit) != 40 || !setup.HasChanges {
		t.Errorf("the provenance is %+v, want a project with a commit and changes", setup.Provenance)
	}
}

// checkReleasedCrash checks that the evidence in crash/ has become a failed run of the right call, which then succeeds.
func checkReleasedCrash(ctx context.Context, t *testing.T, n *node.Node, job protocol.CID) {
	wantValue(ctx, t, releasedFragile.Job(n, job.String()), "unbroken glass")
	var failures strings.Builder
	must(t, n.Logs(ctx, job, func(e node.LogEntry) error {
		failures.WriteString(e.Failed)
		return nil
	}))
	wantText(t, failures.String(), "node desk crashed while it ran only this task")
}
