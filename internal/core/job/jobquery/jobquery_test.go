package jobquery

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

func TestApply(t *testing.T) {
	noon := time.Unix(1e9, 0)
	in := func(states ...string) api.JobQuery { return api.JobQuery{States: states} }
	for _, c := range []struct {
		query api.JobQuery
		want  string
		older int
	}{
		{in("succeeded"), "good", 0},
		{in("final"), "good exit", 0},
		{in("FAILED"), "exit lost", 0},
		{in("canceled"), "stopped updated", 0},
		{in("replaced", "waiting"), "updated queued", 0},
		{in("open"), "queued nightly api", 0},
		{in("scheduled"), "nightly", 0},
		{in("running"), "nightly api", 0},
		{in("crash loop"), "api", 0},
		{api.JobQuery{Name: "lost"}, "lost", 0},
		{api.JobQuery{Since: noon}, "exit queued nightly api", 0},
		{api.JobQuery{Submitter: "me", Limit: 1}, "lost", 1},
		{api.JobQuery{Limit: 1, AllOpen: true}, "good queued nightly api", 4},
	} {
		list := api.JobList{Jobs: []api.JobStatus{
			{Name: "good", State: protocol.StateFinal, Finished: new(noon.Add(-time.Second))},
			{Name: "exit", State: protocol.StateFinal, CommandsFailed: 1, Finished: &noon},
			{Name: "lost", State: protocol.StateFailed, Submitter: "me"},
			{Name: "stopped", State: protocol.StateCancelled, CommandsFailed: 1},
			{Name: "updated", State: protocol.StateCancelled, Cause: protocol.CauseReplaced},
			{Name: "queued", State: protocol.StatePending, Waiting: "busy", Submitter: "me"},
			{Name: "nightly", State: protocol.StateRunning, Waiting: "until", Cause: protocol.CauseStartTime},
			{Name: "api", State: protocol.StateRunning, Service: &api.ServiceStatus{CrashLoop: true}},
		}}
		q, err := Parse(c.query)
		q.Apply(&list)
		var names []string
		for _, st := range list.Jobs {
			names = append(names, st.Name)
		}
		if got := strings.Join(names, " "); err != nil || got != c.want || list.Older != c.older {
			t.Errorf("%+v: got %q and %d older, %v; want %q and %d", c.query, got, list.Older, err, c.want, c.older)
		}
	}
	if _, err := Parse(in("done")); !errors.Is(err, api.ErrInput) {
		t.Errorf("an unknown state: got %v", err)
	}
}

func TestFailedIncludesSchedulesWithFailedRuns(t *testing.T) {
	q, err := Parse(api.JobQuery{States: []string{"failed"}})
	if err != nil {
		t.Fatal(err)
	}
	for _, state := range []protocol.State{protocol.StateRunning, protocol.StateCancelled, protocol.StateFinal} {
		for failed := range 2 {
			st := api.JobStatus{State: state, CommandsFailed: failed, Schedule: protocol.ScheduleState{Cron: "@daily"}}
			if got := q.Matches(&st); got != (failed > 0) {
				t.Errorf("a %s schedule with %d failed runs: got %v", state, failed, got)
			}
		}
	}
}

func TestCheckWholeRefusesACutList(t *testing.T) {
	list := api.JobList{Jobs: make([]api.JobStatus, 2), Older: 5, Offline: 2}
	if err := CheckWhole(list); err != nil {
		t.Errorf("a list that the caller limited: %v", err)
	}
	list.Cut = true
	if err := CheckWhole(list); !errors.Is(err, api.ErrInput) {
		t.Errorf("a cut list: got %v, want ErrInput", err)
	}
}
