package client

import (
	"testing"

	"github.com/meshnode/meshnode/protocol"
)

func TestViewsOfTwoSidesMerge(t *testing.T) {
	type view = protocol.JobState
	failed := view{State: protocol.StateFinal, Total: 2, Done: 2, Unwell: 1, Voidable: true}
	succeeded := view{State: protocol.StateFinal, Total: 2, Done: 2}
	running := view{State: protocol.StateRunning, Total: 2, Running: 1}
	reopened := view{State: protocol.StateRunning, Total: 2, Epoch: 1}
	for name, c := range map[string]struct{ wins, loses view }{
		"a success and a failure":            {succeeded, failed},
		"a live run and a failure":           {running, failed},
		"a later epoch and a failure":        {reopened, failed},
		"a later epoch and an older release": {reopened, view{State: protocol.StateFailed}},
		"a success and a later epoch":        {succeeded, reopened},
		"a cancellation and a later epoch":   {view{State: protocol.StateCancelled, Total: 2}, reopened},
		"a failure and a silent run":         {failed, view{State: protocol.StateRunning, Total: 2, Running: 1, Cause: protocol.CauseSilent}},
		"a failure and a view that lags":     {failed, view{State: protocol.StateProvisional, Total: 2, Done: 2}},
	} {
		for _, got := range []*view{merge(&c.wins, &c.loses), merge(&c.loses, &c.wins)} {
			if got.State != c.wins.State || got.Epoch != c.wins.Epoch || got.Unwell != c.wins.Unwell {
				t.Errorf("%s: got the state %s in epoch %d, with %d failures", name, got.State, got.Epoch, got.Unwell)
			}
		}
	}
}
