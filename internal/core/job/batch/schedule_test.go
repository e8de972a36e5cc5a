package batch

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/meshnode/meshnode/internal/core/job/jobtest"
	"github.com/meshnode/meshnode/protocol"
)

// halfDone knows some states, and the result of the first task of every job.
type halfDone struct {
	Jobs
	states map[protocol.CID]protocol.JobState
}

func (h halfDone) State(_ context.Context, id protocol.CID) (protocol.JobState, error) {
	return h.states[id], nil
}

func (halfDone) Runs(context.Context, protocol.JobState) []protocol.TaskRun {
	return []protocol.TaskRun{{Counts: true, Result: jobtest.JobID(0)}}
}

func TestInheritableCommands(t *testing.T) {
	s, m := &Service{Jobs: halfDone{}}, jobtest.Manifest(2)
	m.Policy.Script = true
	for want, states := range map[string][]protocol.JobState{
		// The caller fails for the missing report, so a node that is behind never leaves out files.
		"[true false]": {{State: protocol.StateFinal}, {State: protocol.StateRunning}},
		"[true]":       {{State: protocol.StateFailed}, {State: protocol.StateCancelled}},
		"[]":           {{State: protocol.StateFailed, Freed: true}},
	} {
		for _, st := range states {
			all, err := s.inheritable(t.Context(), &job{state: st, manifest: m, stage: &m.Stages[0]})
			jobtest.Must(t, err)
			var reported []bool
			for _, c := range all {
				reported = append(reported, c.Report.Defined())
			}
			if fmt.Sprint(reported) != want {
				t.Errorf("a job that is %s has the reports %v, want %s", st.State, reported, want)
			}
		}
	}
	m.Schedule.Cron = "@daily"
	if _, err := s.inheritable(t.Context(), &job{state: protocol.JobState{State: protocol.StateRunning}, manifest: m}); err == nil {
		t.Error("a schedule that seems open passes on the files of an earlier run")
	}
}

func TestOnlyAJobWithoutResultHasOpenDependencies(t *testing.T) {
	open, final := jobtest.JobID(1), jobtest.JobID(2)
	s := &Service{Jobs: halfDone{states: map[protocol.CID]protocol.JobState{
		open: {State: protocol.StateRunning}, final: {State: protocol.StateFinal},
	}}}
	j := &job{manifest: &protocol.Manifest{After: []protocol.CID{open, final}}}
	j.state.State = protocol.StateCancelled
	if got := s.endedDependencies(t.Context(), j); !slices.Equal(got, []protocol.CID{final}) {
		t.Errorf("a canceled job passes on the files of %v", got)
	}
	j.state.State = protocol.StateFinal
	if got := s.endedDependencies(t.Context(), j); !slices.Equal(got, j.manifest.After) {
		t.Errorf("a final job passes on the files of %v", got)
	}
}
