package render

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

func TestEachKindHasAPresenter(t *testing.T) {
	scripts := protocol.Policy{Script: true}
	next := time.Date(2100, 1, 2, 3, 4, 5, 0, time.Local)
	crashing := &api.ServiceStatus{Min: 2, Wanted: 2, Ready: 1, CrashLoop: true}
	presented := map[protocol.Kind]bool{}
	for _, c := range []struct {
		st              api.JobStatus
		summary, labels string
	}{
		{
			api.JobStatus{Done: 1, Total: 4},
			"task|1/4|running|running|", "tasks input result",
		},
		{
			api.JobStatus{Commands: true, CommandsDone: 2, CommandsFailed: 1, Parts: 3, Total: 4},
			"command|2/3|running (1 command failed)|running, 1 failed|", "commands input result",
		},
		{
			api.JobStatus{Policy: scripts, Commands: true, Parts: 1, Cause: protocol.CauseStartTime, Schedule: protocol.ScheduleState{Next: next}},
			"command|0/1|scheduled|scheduled|starts 2100-01-02 03:04:05", "commands input result",
		},
		{
			api.JobStatus{Policy: scripts, Items: 9, ItemsDone: 5},
			"item|5/9|running|running|", "items input result",
		},
		{
			api.JobStatus{Policy: scripts, Commands: true, Service: crashing},
			"replica|1/2 ready|crash loop|crash loop|", "replicas restarts",
		},
		{
			api.JobStatus{Policy: scripts, Commands: true, CommandsDone: 2, CommandsFailed: 1, Schedule: protocol.ScheduleState{Cron: "@daily", Next: next}},
			"command|2 runs|running (1 command failed)|running|@daily; next run 2100-01-02 03:04:05", "commands input result schedule runs",
		},
	} {
		c.st.State = protocol.StateRunning
		presented[c.st.Kind()] = true

		s := Summarize(c.st)
		if got := fmt.Sprintf("%s|%s|%s|%s|%s", s.Unit, s.Fraction, s.State, s.ShortState, s.NextStart); got != c.summary {
			t.Errorf("kind %d: got %q, want %q", c.st.Kind(), got, c.summary)
		}

		d := Describe(c.st, nil)
		labels := Map(slices.Concat(d.Progress, d.Result, d.Runs), func(row []string) string { return row[0] })
		if got := strings.Join(labels, " "); got != c.labels {
			t.Errorf("kind %d: got the rows %q, want %q", c.st.Kind(), got, c.labels)
		}
	}
	if len(presented) != int(protocol.KindSchedule)+1 {
		t.Errorf("only the kinds %v have a case", presented)
	}
}

func TestReplacedServiceHasNoTrouble(t *testing.T) {
	st := api.JobStatus{State: protocol.StateCancelled, Cause: protocol.CauseReplaced, Error: "replaced", Service: &api.ServiceStatus{}}
	if s := Summarize(st); s.State != "replaced" || s.Fraction != "-" || s.Troubled {
		t.Errorf("got %+v", s)
	}
	if trouble := Describe(st, nil).Trouble; trouble != "" {
		t.Errorf("got %q", trouble)
	}
}

func TestCommandsWithoutANodeAreWaiting(t *testing.T) {
	for suffix, st := range map[string]api.JobStatus{
		"2 running, 1 queued, 2 waiting": {CommandsDone: 1, Running: 2, Queued: 1},
		"6 running, 0 queued":            {Running: 6},
		"0 running, 0 queued":            {State: protocol.StateCancelled},
		"1 running, 0 queued":            {Running: 1, Schedule: protocol.ScheduleState{Cron: "@daily"}},
	} {
		st.Commands = true
		st.Parts = 6
		if got := Describe(st, nil).Progress[0][1]; !strings.HasSuffix(got, suffix) {
			t.Errorf("%q does not end in %q", got, suffix)
		}
	}
}

func TestFailedJobHasOneWord(t *testing.T) {
	for parts, want := range map[int]string{
		1: "failed|failed|has failed",
		3: "failed (1 of 3 commands)|failed (1 of 3)|has failed (1 of 3 commands)",
	} {
		st := api.JobStatus{State: protocol.StateFinal, Commands: true, Parts: parts, CommandsFailed: 1}
		if got := JobState(st) + "|" + Summarize(st).ShortState + "|" + JobPredicate(st); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestTroubleCannotControlTheTerminal(t *testing.T) {
	scripts := protocol.Policy{Script: true}
	for _, st := range []api.JobStatus{
		{}, {Commands: true}, {Policy: scripts}, {Policy: scripts, Service: &api.ServiceStatus{}},
		{Policy: scripts, Schedule: protocol.ScheduleState{Cron: "@daily"}},
	} {
		st.State = protocol.StateFailed
		st.Error = "first\x1b]0;title\a\n\x1b[2Jsecond\u009b"
		got := Describe(st, nil).Trouble
		if strings.ContainsAny(got, "\x1b\a\u009b") || !strings.Contains(got, "\n") || !strings.Contains(got, "second") {
			t.Errorf("kind %d: got %q", st.Kind(), got)
		}
	}
}
