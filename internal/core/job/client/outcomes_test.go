package client

import (
	"slices"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/job/jobtest"
	"github.com/meshnode/meshnode/protocol"
)

func TestTriggerLinksOnlyAChangedOutcome(t *testing.T) {
	final := func(failed int) protocol.JobState {
		return protocol.JobState{State: protocol.StateFinal, Total: 4, Done: 4, Unwell: failed}
	}
	retry, onFailure, onAny := trigger{retry: true}, trigger{condition: protocol.AfterFailure}, trigger{condition: protocol.AfterAny}
	reopened := protocol.JobState{State: protocol.StateRunning, Epoch: 1}
	for name, c := range map[string]struct {
		trigger           trigger
		earlier           protocol.JobState
		linked, uncertain bool
	}{
		"the retried commands still fail":  {retry, final(2), false, false},
		"a retried command has succeeded":  {retry, final(1), true, false},
		"a retried job was canceled":       {retry, protocol.JobState{State: protocol.StateCancelled}, false, false},
		"a retried job has reopened":       {retry, reopened, true, false},
		"receipts are missing":             {retry, protocol.JobState{State: protocol.StateFinal, Total: 4, Done: 1}, false, false},
		"the end is out of reach":          {onFailure, protocol.JobState{State: protocol.StateRunning}, false, false},
		"a command still fails":            {onFailure, final(1), false, false},
		"the failure became a success":     {onFailure, final(0), true, false},
		"any outcome, and it is a success": {onAny, final(0), true, true},
		"any outcome, and there is none":   {onAny, reopened, true, false},
	} {
		link := c.trigger.link(protocol.JobState{Job: jobtest.JobID(1), Parts: 2}, c.earlier, true)
		if isNoLink(link) == c.linked || link.Uncertain != c.uncertain {
			t.Errorf("%s: got %+v", name, link)
		}
	}
}

func TestBothJobsReportAChangedOutcome(t *testing.T) {
	earlier, retry, unrelated := jobtest.JobID(1), jobtest.JobID(2), jobtest.JobID(3)
	clients, _ := startClients(t, nil, fakeLocal{
		{Job: unrelated, State: protocol.StateRunning},
		{Job: retry, Name: "fit-retry1", State: protocol.StateRunning, RetryOf: earlier, Parts: 1},
		{Job: earlier, Name: "fit", State: protocol.StateRunning, Epoch: 1},
	})
	link := []api.ChangedOutcome{{Job: retry, Name: "fit-retry1", Earlier: earlier, EarlierName: "fit", Retry: true}}
	for job, want := range map[protocol.CID][]api.ChangedOutcome{earlier: link, retry: link, unrelated: nil} {
		got, err := clients[0].ChangedOutcomes(t.Context(), job)
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("job %s: got %+v and %v, want %+v", job, got, err, want)
		}
	}
}
