//go:build e2e

package main_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// TestSchedule runs a schedule and a job that waits for it, after their submitter has gone.
func TestSchedule(t *testing.T) {
	m := newMachine(t)
	a := m.start("a")
	b := m.start("b", "--allow-exec", "--join", a.invite())
	m.meets(a, b)
	dir := t.TempDir()
	script := "#!/bin/sh\necho $MESHNODE_SCHEDULED_TIME | tee when\ntest $MESHNODE_TASK != 0/4\n"
	if err := os.WriteFile(filepath.Join(dir, "tick.sh"), []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	a.expect(dir, 0, "after 5 runs", "submit", "--name", "tick", "--cron", "@every 1s", "--expire", "4500ms", "--keep-runs", "1", "--return", "when", "tick.sh")
	a.expect(dir, 0, "", "submit", "--name", "cleanup", "--after-any", "tick", "--", "cat when")
	a.interrupt()

	b.must("job", "wait", "cleanup")
	var runs []api.CommandStatus
	b.json(&runs, "job", "runs", "tick")
	whyNotFirst := "was dropped"
	if len(runs) == 5 { // a slow machine has started only the last run
		whyNotFirst = "was skipped"
		runs = slices.DeleteFunc(runs, func(run api.CommandStatus) bool { return run.State == api.CommandSkipped })
	}
	if len(runs) != 1 || runs[0].Index != 4 || runs[0].State != api.CommandFailed {
		t.Fatalf("the runs that are kept are %+v", runs)
	}
	want := runs[0].Scheduled.Format(time.RFC3339)
	for what, got := range map[string]string{
		"output":          b.expect(dir, 1, "run 4 failed", "job", "result", "tick", "--files", "out"),
		"log":             b.must("job", "logs", "tick", "--task", "latest"),
		"inherited files": b.must("job", "result", "cleanup"),
	} {
		if !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %s", what, got, want)
		}
	}
	if got, err := os.ReadFile(filepath.Join(dir, "out", "when")); string(got) != want+"\n" {
		t.Errorf("the returned file has %q (%v), want %s", got, err, want)
	}
	b.fails(1, whyNotFirst, "job", "result", "tick", "--task", "0")

	twice := []string{"submit", "--name", "twice", "--cron", "@daily", "--begin", "now+1day", "--", "true"}
	old := b.expect(dir, 0, "", twice...)
	b.expect(dir, 0, "job cancel "+old, twice...)
	b.expect(dir, 0, "job cancel "+old, "job", "cancel", "twice")
	b.expect(dir, 0, "the newest that has not ended, "+old, "job", "cancel", "twice")
	b.fails(1, "ended already", "job", "cancel", "twice")
}

// TestStartTimesAndConditions submits jobs that start later, or only after a failure.
func TestStartTimesAndConditions(t *testing.T) {
	needs.Time(t, "it submits a schedule with 131,072 runs, and waits for a chain of jobs")
	a := newMachine(t).start("a", "--allow-exec")
	dir := t.TempDir()
	a.expect(dir, 0, "in Asia/Tokyo", "submit", "--name", "often", "--cron", "* * * * *", "--timezone", "Asia/Tokyo", "--begin", "now+1day", "--", "true")
	a.expect(dir, 1, "is a schedule", "submit", "--after-failure", "often", "--", "true")
	a.expect(dir, 0, "the job starts on", "submit", "--name", "later", "--begin", "now+1day", "--", "true")
	a.expect(dir, 0, "", "submit", "--name", "notice", "--dependency", "afternotok:later", "--wrap", "true")
	a.expect(dir, 0, "", "submit", "--name", "needless", "--after-failure", "notice", "--", "true")
	a.must("job", "cancel", "later")
	a.must("job", "wait", "notice")
	a.fails(1, "only after a failure", "job", "wait", "needless")
	a.shows("next run", "job", "ls")
	a.shows(" 0 runs ", "job", "ls")
}
