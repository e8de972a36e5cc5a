//go:build e2e

package node

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core"
	"github.com/meshnode/meshnode/internal/testkit/needs"
	"github.com/meshnode/meshnode/protocol"
)

// TestScheduleKeepsItsInputs restarts a schedule's worker late in the year, without the submitter, and
// collects its garbage before a run.
func TestScheduleKeepsItsInputs(t *testing.T) {
	t.Parallel()
	needs.Tools(t, "sh", "cat")
	const day = 24 * time.Hour
	ctx, dir, file := t.Context(), t.TempDir(), filepath.Join(t.TempDir(), "greeting")
	worker := startNode(t, nil, Config{Dir: dir, AllowExec: true})
	submitter := startNode(t, worker, Config{})
	waitFor(t, "the nodes know each other", func() bool { return len(submitter.core.Cluster.Storing()) == 2 })
	// After a restart, the worker would wait protocol.Grace for a member that may be able to run the script.
	waitFor(t, "the worker has stored the submitter's capabilities", func() bool {
		stored, err := os.ReadFile(filepath.Join(dir, core.MeshDir, "capabilities"))
		return err == nil && bytes.Contains(stored, []byte(submitter.ID()))
	})
	must(t, os.WriteFile(file, []byte("hello\n"), 0o600))
	input := filepath.Join(t.TempDir(), "input")
	must(t, os.WriteFile(input, []byte("input\n"), 0o600))
	must(t, submitter.Secrets().Set("TOKEN", "open sesame"))
	first := time.Now().Add(350 * day)
	script := api.ProgramSpec{Kind: protocol.Exec, Command: `cat - greeting >&2; echo $PLACE ${#TOKEN} >&2`}
	job, err := submitter.Submit(ctx, JobSpec{
		Stages: []api.StageSpec{{Name: "script", Inputs: []string{input}, Steps: []api.ProgramSpec{script}}},
		Files:  []string{file}, Env: []string{"PLACE=cave"}, Secrets: []string{"TOKEN"},
		Policy: protocol.Policy{Script: true, WaitForNode: true}, Expire: 359 * day,
		Schedule: protocol.NewSchedule("@daily", []int64{first.Unix(), first.Add(day).Unix()}, 1),
	}, nil)
	must(t, err)
	must(t, submitter.Close())
	must(t, worker.Close())
	restart := func(after time.Duration) {
		worker = startNode(t, nil, Config{Dir: dir, AllowExec: true, Faults: &Faults{Skew: func() time.Duration { return after }}})
	}

	restart(349 * day)
	for range 3 { // a block that was read survives one collection
		_, err := worker.Collect(ctx, CollectOptions{All: true})
		must(t, err)
	}
	must(t, worker.Close())
	restart(350 * day)
	var log string
	runs := 0
	waitFor(t, "the run has ended", func() bool {
		err := worker.Logs(ctx, job, func(e LogEntry) error {
			runs++
			log += e.Failed + e.Log
			return nil
		})
		return err == nil && runs > 0
	})
	if !strings.Contains(log, "input\nhello\ncave 11\n") {
		t.Errorf("the log is %q", log)
	}
}
