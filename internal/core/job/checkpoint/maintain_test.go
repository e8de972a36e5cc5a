package checkpoint

import (
	"context"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/core/job/jobtest"
	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	"github.com/meshnode/meshnode/protocol"
)

func TestOneCoordinatorIsBelievedOnlyIfThatIsSafe(t *testing.T) {
	type view = protocol.JobState
	running := view{State: protocol.StateRunning}
	voidable := view{State: protocol.StateFailed, Voidable: true}
	expired := view{State: protocol.StateFailed, Voidable: true, RunUntil: time.Now().Add(-time.Second)}
	over := view{State: protocol.StateFailed}
	for name, c := range map[string]struct {
		last     view
		seen     *view
		believed bool
	}{
		"open":            {view{}, &running, true},
		"may reopen":      {running, &voidable, true},
		"succeeded":       {running, &view{State: protocol.StateFinal, Total: 2, Done: 2}, true},
		"still over":      {over, &over, true},
		"no response":     {running, nil, false},
		"over":            {running, &over, false},
		"became firm":     {voidable, &over, false},
		"just expired":    {expired, &expired, false},
		"another end":     {over, &view{State: protocol.StateFailed, Finished: time.Now()}, false},
		"lacks a receipt": {running, &view{State: protocol.StateFinal, Total: 2, Done: 1}, false},
	} {
		s := Service{cfg: Config{
			StateFromOne: func(context.Context, protocol.CID) *view { return c.seen },
			JobState:     func(context.Context, protocol.CID) (view, error) { return view{Name: "merged"}, nil },
		}}
		last := upkeep{state: c.last, wasOver: isOver(c.last, expired.RunUntil)}
		if got, err := s.nextState(t.Context(), time.Now(), "", &last); err != nil || (got.Name != "merged") != c.believed {
			t.Errorf("%s: got the view %q, %v", name, got.Name, err)
		}
	}
}

func TestOnlySuccessfulTasksLoseTheirRecords(t *testing.T) {
	runs := []protocol.TaskRun{{Counts: true}} // the first task has succeeded
	for name, c := range map[string]struct {
		done, failed, wantLeft int
		wantSettled, wantAsked bool
	}{
		"all":         {done: 2, wantLeft: 1, wantSettled: true},
		"none":        {done: 2, failed: 2, wantLeft: 3, wantSettled: true},
		"one":         {done: 2, failed: 1, wantLeft: 2, wantAsked: true},
		"one unknown": {done: 1, failed: 1, wantLeft: 2, wantAsked: true},
	} {
		clustertest.Run(t, func(t *testing.T) {
			f := newFixture(t, 1)
			s, asked := f.services[0], false
			s.cfg.Runs = func(context.Context, protocol.JobState) []protocol.TaskRun { asked = true; return runs }
			for _, k := range []protocol.Key{{}, {Index: 1}, {Stage: 1}} {
				r := record{Job: f.work.Job, Task: k, Version: 1, Root: f.work.Job}
				jobtest.Must(t, s.records.put(r, f.work.Manifest.KeepUntil, delivery{}))
			}

			st := protocol.JobState{State: protocol.StateFinal, Finished: time.Now(), Parts: 2, Total: 3}
			st.Done, st.CommandsDone, st.Unwell = c.done+1, c.done, c.failed
			settled, err := s.dropSucceeded(t.Context(), f.work.Job, st)
			jobtest.Must(t, err)
			if left := f.leases(0); left != c.wantLeft || settled != c.wantSettled || asked != c.wantAsked {
				t.Errorf("%s: %d records are left; settled is %t, and asked is %t", name, left, settled, asked)
			}
		})
	}
}
