//go:build e2e

package main_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// recordingConfig has a command that records each event, and then hangs if that is about the job "hang".
const recordingConfig = `on-event: |
  read -r event
  printf '%s\n' "$event" >> delivered
  case $event in *'"name":"hang"'*) sleep 600;; esac
`

// eventsIn returns the events of one kind and name in a file.
func eventsIn(t *testing.T, path string, kind api.MeshEventKind, name string) (events []api.MeshEvent) {
	text, _ := os.ReadFile(path) // it may not exist yet
	for line := range strings.Lines(string(text)) {
		var e api.MeshEvent
		if err := decode(line, &e); err != nil && strings.HasSuffix(line, "\n") {
			t.Fatalf("%s has the line %q: %v", path, line, err)
		}
		if e.Kind == kind && e.Name == name {
			events = append(events, e)
		}
	}
	return events
}

// followEvents starts "meshnode events", and returns the file with its output.
func (p *process) followEvents(args ...string) string {
	out, err := os.Create(filepath.Join(p.t.TempDir(), "events"))
	if err != nil {
		p.t.Fatal(err)
	}
	defer out.Close()
	cmd := exec.CommandContext(p.t.Context(), p.bin, append([]string{"--dir", p.home, "events", "--last", "4096"}, args...)...)
	cmd.Stdout = out
	if err := cmd.Start(); err != nil {
		p.t.Fatal(err)
	}
	p.t.Cleanup(func() { _ = cmd.Wait() }) // the context kills it
	return out.Name()
}

func TestEveryFailedRunReachesOnEvent(t *testing.T) {
	m := newMachine(t)
	failRunsWhileNodesDie(t, m, m.bin)
}

func TestEventsAmongReleasedNodes(t *testing.T) {
	needs.Time(t, "it builds an earlier release")
	failRunsWhileNodesDie(t, newMachine(t), earlierBinary(t, latest))
}

// failRunsWhileNodesDie kills the coordinator of a failing schedule, and a listener that has no part in any job.
func failRunsWhileNodesDie(t *testing.T, m *machine, othersBin string) {
	const name = "$(touch pwned)'\";`touch pwned`"
	current := m.bin
	m.bin = othersBin
	a := m.start("a", "--allow-exec")
	b := m.start("b", "--allow-exec", "--join", a.invite())
	m.meets(a, b)
	a.must("submit", "--wait", "--name", "history", "--", "true")

	m.bin = current
	if err := os.Mkdir(filepath.Join(m.dir, "ear"), 0o700); err != nil {
		t.Fatal(err)
	}
	write(t, filepath.Join(m.dir, "ear", "config.yaml"), recordingConfig)
	ear := m.start("ear", "--join", strings.TrimSpace(a.must("invite", "--roles", "submit")))
	m.meets(a, b, ear)
	delivered := filepath.Join(ear.home, "delivered")
	await := func(count int, kind api.MeshEventKind, name string) []api.MeshEvent {
		t.Helper()
		eventually(t, fmt.Sprintf("%s has %d events %s", name, count, kind), func() bool { return len(eventsIn(t, delivered, kind, name)) >= count })
		return eventsIn(t, delivered, kind, name)
	}

	a.must("submit", "--name", "hang", "--array", "0-1", "--", "exit $MESHNODE_ARRAY_INDEX")
	await(1, api.EventJobFailed, "hang")
	job := strings.TrimSpace(a.must("submit", "--name", name, "--cron", "@every 1s", "--keep-runs", "1000", "--", "false"))
	await(1, api.EventRunFailed, name)

	var st api.JobStatus
	a.json(&st, "job", "status", job)
	coordinator, survivor := a, b
	if st.Stewards[0].String() == b.id() {
		coordinator, survivor = b, a
	}
	failedRuns := func() (runs []api.CommandStatus) {
		survivor.json(&runs, "job", "runs", job)
		return slices.DeleteFunc(runs, func(r api.CommandStatus) bool { return r.State != api.CommandFailed })
	}
	ear.kill()
	coordinator.kill()
	before := len(failedRuns())
	eventually(t, "runs fail without the coordinator and the listener", func() bool { return len(failedRuns()) >= before+2 })
	ear = m.start("ear")

	for _, run := range failedRuns() {
		isRun := func(e api.MeshEvent) bool {
			return *e.Run == run.Index && e.ID == fmt.Sprintf("run-failed/%s/%d", job, run.Index)
		}
		eventually(t, fmt.Sprint("the command gets run ", run.Index), func() bool {
			return slices.ContainsFunc(eventsIn(t, delivered, api.EventRunFailed, name), isRun)
		})
	}
	hung := await(2, api.EventJobFailed, "hang")
	if hung[0] != hung[1] || hung[0].Failed != 1 {
		t.Errorf("the interrupted delivery and its repeat are %+v", hung)
	}
	if old := eventsIn(t, delivered, api.EventJobSucceeded, "history"); len(old) > 0 {
		t.Errorf("the first start has reported %+v", old)
	}
	if _, err := os.Stat(filepath.Join(ear.home, "pwned")); err == nil {
		t.Error("the job's name was run as a command")
	}

	printed := ear.followEvents("--json")
	eventually(t, "events prints what the command got", func() bool {
		return slices.Contains(eventsIn(t, printed, api.EventJobFailed, "hang"), hung[0])
	})
	if metrics := ear.must("metrics"); !strings.Contains(metrics, `meshnode_events_total{kind="job-failed"} 1`+"\n") {
		t.Errorf("the metrics lack the failed job:\n%s", metrics)
	}
	ear.interrupt()
}
