package main

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/server/localapi/localtest"
)

func TestScheduledRunThatRanTwiceHasTwoRows(t *testing.T) {
	succeeded := api.CommandStatus{State: api.CommandSucceeded, Report: localtest.Job(), Worker: "a", Took: time.Second}
	all := []scheduledRun{
		{succeeded, []api.JobRun{
			{Worker: "a", State: api.RunSucceeded, Took: time.Second, Counts: true},
			{Worker: "b", State: api.RunSucceeded, Took: time.Minute},
		}},
		{Index: 1, State: api.CommandSkipped},
		{Index: 2, State: api.CommandSkipped},
		{api.CommandStatus{Index: 3, State: api.CommandUnfinished}, []api.JobRun{{Worker: "b", State: api.RunSilent, Took: time.Second}}},
	}
	lines := func(runs []scheduledRun) []string {
		rows := scheduledRunRows(runs, render.Names{"a": "server", "b": "laptop"})
		return render.Map(rows[1:], func(row []string) string { return strings.Join(row, " ") })
	}

	want := []string{"0 - succeeded server 1s yes", "0 - succeeded laptop 1m0s no", "1-2 - skipped - - -", "3 - silent laptop 1s -"}
	if got := lines(all); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if got := lines([]scheduledRun{{CommandStatus: succeeded}}); !slices.Equal(got, []string{"0 - succeeded server 1s"}) {
		t.Errorf("without a repeated run, got %q", got)
	}
}
