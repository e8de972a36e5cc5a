package overview

import (
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

func TestEachKindHasAPresenter(t *testing.T) {
	for kind := range protocol.KindSchedule + 1 {
		if StyleOf(kind).Noun == "" || Renewal(kind, cid("a")) == "" {
			t.Errorf("kind %d has no noun or no renewal", kind)
		}
	}
}

func TestFailuresThatMatter(t *testing.T) {
	known := make([]api.CommandFailure, 2)
	recovered := protocol.ScheduleState{Cron: "@daily"}
	failing := protocol.ScheduleState{Cron: "@daily", LatestFailed: true}
	for name, c := range map[string]struct {
		job        api.JobStatus
		has, lacks bool
		current    int
	}{
		"commands":           {api.JobStatus{Commands: true}, true, false, 2},
		"recovered schedule": {api.JobStatus{Schedule: recovered}, false, true, 1},
		"failing schedule":   {api.JobStatus{Schedule: failing}, true, true, 1},
		"ended schedule":     {api.JobStatus{Schedule: failing, State: protocol.StateCancelled}, true, false, 1},
	} {
		c.job.CommandsFailed = len(known)
		has, lacks, current := HasFailures(c.job), LacksFailures(c.job, known), len(CurrentFailures(c.job, known))
		if has != c.has || lacks != c.lacks || current != c.current {
			t.Errorf("%s: got %v, %v and %d", name, has, lacks, current)
		}
	}
}
