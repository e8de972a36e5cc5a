//go:build e2e

package main_test

import (
	"path/filepath"
	"strings"
	"testing"
)

func TestPreemptibleScriptGivesWay(t *testing.T) {
	a, dir := newMachine(t).start("a", "--allow-exec", "--slots", "1"), t.TempDir()
	write(t, filepath.Join(dir, "sweep.sh"), `[ -e "$MESHNODE_CHECKPOINT" ] && exec cat "$MESHNODE_CHECKPOINT"
trap 'echo saved >"$MESHNODE_CHECKPOINT"; exit' TERM; echo ready >&2; sleep 1000 & wait`)

	job := a.expect(dir, 0, "", "submit", "--preemptible", "sweep.sh")
	eventually(t, "the script runs", func() bool { return strings.Contains(a.must("job", "logs", job), "ready") })
	wantText(t, "the other job's output", a.expect(dir, 0, "", "submit", "--wait", "--", "echo", "urgent"), "urgent")
	a.must("job", "wait", job)
	wantText(t, "the output", a.must("job", "result", job), "saved\n")
	if out := a.must("job", "status", job); !strings.Contains(out, "preempted by") {
		t.Errorf("job status does not name the other job:\n%s", out)
	}
	for _, command := range []string{"status", "logs", "explain"} {
		if out := a.must("job", command, job); !strings.Contains(out, "gave way to other work") {
			t.Errorf("job %s does not say that the script gave way:\n%s", command, out)
		}
	}
}
