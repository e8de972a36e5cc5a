package progress

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
)

func TestSilences(t *testing.T) {
	on := func(worker peer.ID, state api.RunState) []api.JobRun {
		return []api.JobRun{{Task: "0/0", Worker: worker, State: state, SilentSince: epoch, RepeatAt: epoch.Add(time.Minute)}}
	}
	silent := on("a", api.RunSilent)
	var runs []api.JobRun
	s := Silences{Names: render.Names{"a": "laptop"}, Runs: func() ([]api.JobRun, error) {
		if runs == nil {
			return nil, errors.New("no answer")
		}
		return runs, nil
	}}

	for i, step := range []struct {
		listed, runs []api.JobRun
		want         string
	}{
		{listed: silent},
		{runs: on("a", api.RunRunning)}, // a short silence is not worth a line
		{listed: silent},
		{listed: silent, want: "node laptop has been silent since"},
		{listed: silent},
		{},
		{runs: silent}, // the active coordinator has not answered
		{runs: on("a", api.RunRunning), want: "node laptop is back"},
		{runs: on("a", api.RunRunning)},
		{listed: silent},
		{listed: silent, want: "unless it returns, its run is repeated at"},
		{runs: []api.JobRun{}},
		{runs: on("b", api.RunRunning), want: "another node has taken over the work of node laptop"},
	} {
		runs = step.runs
		got := strings.Join(s.Observe(epoch.Add(time.Duration(i)*minSilence), api.JobStatus{Silent: step.listed}), "\n")
		if !strings.Contains(got, step.want) || step.want == "" && got != "" {
			t.Errorf("step %d: got %q, want %q", i, got, step.want)
		}
	}
}
