package overview

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

func TestLastLine(t *testing.T) {
	for log, want := range map[string]string{
		"":                            "",
		"\x1b[31mred\n":               "red",
		"epoch 1\nmeshnode: a note\n": "epoch 1",
		"meshnode: a note\n":          "meshnode: a note",
		strings.Repeat("€", maxLine):  strings.Repeat("€", maxLine/3) + "...",
	} {
		if got := lastLine(log); got != want {
			t.Errorf("lastLine(%q) = %q, want %q", log, got, want)
		}
	}
}

func TestPhaseAndUnassignedTasks(t *testing.T) {
	for _, c := range []struct {
		job        api.JobStatus
		phase      string
		unassigned int
	}{
		{api.JobStatus{Waiting: "for a job", Cause: protocol.CauseDependency}, "not started", 0},
		{api.JobStatus{Waiting: "for a GPU", Cause: protocol.CauseNoNode}, "queued", 1},
		{api.JobStatus{Place: 2}, "queued", 1},
		{api.JobStatus{Running: 1, Preparing: []protocol.Preparation{{What: "files", Done: 1, Total: 2}}}, "fetching files (1 B of 2 B)", 0},
		{api.JobStatus{Running: 1}, "running", 0},
		{api.JobStatus{Place: 1, Preempted: 1}, "preempted", 1},
		{api.JobStatus{Running: 1, Preempted: 1}, "running", 0},
		{api.JobStatus{Running: 1, Silent: []api.JobRun{{}}}, "silent", 0},
		{api.JobStatus{CommandsDone: 1}, "copying its result", 0},
		{api.JobStatus{State: protocol.StateCancelled, Place: 1}, "", 0},
	} {
		c.job.Commands, c.job.Parts = true, 1
		if phase, n := Phase(c.job), UnassignedTasks(c.job); phase != c.phase || n != c.unassigned {
			t.Errorf("got %q and %d, want %q and %d", phase, n, c.phase, c.unassigned)
		}
	}
}

// frozenWorker answers as a node does while a script's worker is silent.
type frozenWorker struct{}

func (frozenWorker) RunningLogs(context.Context, protocol.CID, func(api.LogEntry) error) error {
	return nil
}

func (frozenWorker) LastCheckpoint(context.Context, protocol.CID, string) (time.Time, bool, error) {
	return time.Time{}, true, nil
}

func TestSilenceKeepsWhatIsKnown(t *testing.T) {
	known := Script{LastLine: "epoch 65", HasCheckpoint: true, Saved: time.Unix(1e9, 0)}
	if got := ReadScript(t.Context(), frozenWorker{}, "job", known); got != known {
		t.Errorf("got %+v, want %+v", got, known)
	}
}
