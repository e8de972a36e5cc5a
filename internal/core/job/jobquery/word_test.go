package jobquery

import (
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

// TestWordSelectsItsJob checks each word, and that a query for the word finds the job.
func TestWordSelectsItsJob(t *testing.T) {
	const running = protocol.StateRunning
	silent := []api.JobRun{{Task: "0/0"}}
	for i, c := range []struct {
		st   api.JobStatus
		want string
	}{
		{api.JobStatus{State: protocol.StatePending}, Waiting},
		{api.JobStatus{State: running, Waiting: "busy"}, Waiting},
		{api.JobStatus{State: running, Commands: true, Parts: 1, Queued: 1}, Waiting},
		{api.JobStatus{State: running, Waiting: "until", Cause: protocol.CauseStartTime}, Scheduled},
		{api.JobStatus{State: running, Commands: true, Parts: 3, CommandsDone: 1, CommandsFailed: 1}, Running},
		{api.JobStatus{State: running, Running: 2, Silent: silent, Waiting: "busy"}, Running},
		{api.JobStatus{State: running, Running: 1, Silent: silent, Cause: protocol.CauseAway}, Silent},
		{api.JobStatus{State: running, Commands: true, Parts: 1, CommandsDone: 1, Running: 1}, Finishing},
		{api.JobStatus{State: protocol.StateProvisional}, Finishing},
		{api.JobStatus{State: running, Service: &api.ServiceStatus{CrashLoop: true}}, CrashLoop},
		{api.JobStatus{State: protocol.StateFinal}, Succeeded},
		{api.JobStatus{State: protocol.StateFinal, CommandsFailed: 1}, Failed},
		{api.JobStatus{State: protocol.StateFailed, Waiting: "stale"}, Failed},
		{api.JobStatus{State: protocol.StateCancelled, CommandsFailed: 1}, Cancelled},
		{api.JobStatus{State: protocol.StateCancelled, Cause: protocol.CauseReplaced, Service: &api.ServiceStatus{}}, Replaced},
	} {
		if got := Word(&c.st); got != c.want {
			t.Errorf("case %d: got %q, want %q", i, got, c.want)
		}
		if q, err := Parse(api.JobQuery{States: []string{c.want}}); err != nil || !q.Matches(&c.st) {
			t.Errorf("case %d: the state %q does not select the job: %v", i, c.want, err)
		}
	}
}

func TestOnlyTheShownWordSelectsAJobForAChange(t *testing.T) {
	idle := api.JobStatus{State: protocol.StateRunning, Waiting: "until", Cause: protocol.CauseStartTime}
	partlySilent := api.JobStatus{State: protocol.StateRunning, Running: 2, Silent: []api.JobRun{{Task: "0/0"}}}
	for _, c := range []struct {
		st     api.JobStatus
		states []string
		want   bool
	}{
		{idle, nil, true},
		{idle, []string{Running}, false},
		{idle, []string{Running, Scheduled}, true},
		{idle, []string{Open}, true},
		{idle, []string{Running, Ended}, false},
		{partlySilent, []string{Silent}, false},
		{api.JobStatus{State: protocol.StateCancelled}, []string{"canceled"}, true},
	} {
		q, err := Parse(api.JobQuery{States: c.states})
		if got := q.IsShownAs(&c.st); err != nil || got != c.want {
			t.Errorf("a job that is %s, with the states %q: got %t, %v", Word(&c.st), c.states, got, err)
		}
	}
}
