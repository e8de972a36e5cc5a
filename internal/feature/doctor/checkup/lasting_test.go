package checkup

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

func TestServicesAndSchedulesWarnAMonthAhead(t *testing.T) {
	const day = 24 * time.Hour
	now := time.Now()
	nightly := protocol.ScheduleState{Cron: "@daily"}
	var f Facts
	f.AddJobs([]protocol.JobState{
		{Name: "calm", Lapses: now.Add(31 * day), Schedule: nightly, Waiting: "it waits until", Cause: protocol.CauseStartTime},
		{Name: "after", Waiting: "it waits for another job", Cause: protocol.CauseDependency},
		{Name: "backup", Lapses: now.Add(29 * day), Schedule: nightly},
		{Name: "api", Lapses: now.Add(day)},
		{Name: "broken", Lapses: now.Add(99 * day), Schedule: protocol.ScheduleState{Cron: "@daily", LatestFailed: true}},
	})
	findings := lasting(f.Lasting, now)
	if len(f.Waiting) > 0 || len(findings) != 3 {
		t.Fatalf("got the waiting jobs %v, and %v", f.Waiting, findings)
	}
	for i, want := range []string{"schedule backup", "service api", "latest run of schedule broken"} {
		if got := fmt.Sprint(findings[i]); !strings.Contains(got, want) {
			t.Errorf("got %s, want %q", got, want)
		}
	}
}

func TestJobThatWaitsForAbsentNodesHasItsOwnHint(t *testing.T) {
	var f Facts
	f.AddJobs([]protocol.JobState{{Name: "fit", Cause: protocol.CauseAway, Waiting: "it is alone; use meshnode job takeover fit"}})
	findings := jobs(f.Waiting)
	if len(findings) != 1 || !strings.HasSuffix(findings[0].Text, "it is alone") || findings[0].Hint != "use meshnode job takeover fit" {
		t.Errorf("got %+v", findings)
	}
}
