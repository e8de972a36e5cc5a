package checkup

import (
	"fmt"
	"time"

	"github.com/meshnode/meshnode/internal/core/job/overview"
	"github.com/meshnode/meshnode/protocol"
)

// lapseNotice is how long before its end a service or a schedule is reported.
const lapseNotice = 30 * 24 * time.Hour

// AddJobs adds open jobs that wait, and services and schedules. Waiting for a start time or for another
// job is no problem.
func (f *Facts) AddJobs(states []protocol.JobState) {
	for _, s := range states {
		if s.Waiting != "" && !overview.WaitsAsPlanned(s.Cause, s.Waiting) {
			why, remedy := overview.SplitWaiting(s.Cause, overview.WithShortCommands(overview.WithTimesIn(s.Waiting, time.Local)))
			f.Waiting = append(f.Waiting, Waiting{Job: s.Job, Name: s.Name, Why: why, Remedy: remedy})
		}
		if !s.Lapses.IsZero() {
			f.Lasting = append(f.Lasting, s)
		}
	}
}

// lasting reports the services and schedules that end soon, and the schedules whose latest run has failed.
func lasting(states []protocol.JobState, now time.Time) (out []Finding) {
	for _, s := range states {
		if s.Lapses.Sub(now) < lapseNotice {
			out = append(out, lapsing(s))
		}
		if s.Schedule.LatestFailed {
			out = append(out, problem("jobs", Warn, fmt.Sprintf("the latest run of schedule %s %s failed", s.Name, s.Job),
				"see why with: meshnode job logs --task latest "+s.Job.String()))
		}
	}
	if len(out) > maxWaiting {
		out = append(out[:maxWaiting], problem("jobs", Warn, "and more services or schedules", "list them with: meshnode job ls"))
	}
	return out
}

// lapsing reports a service or a schedule that ends soon.
func lapsing(s protocol.JobState) Finding {
	kind := s.Kind()
	if !kind.Traits().Standing { // only a coordinator adds the replicas to the state of a service
		kind = protocol.KindService
	}
	text := fmt.Sprintf("%s %s %s ends on %s", overview.StyleOf(kind).Noun, s.Name, s.Job, s.Lapses.Local().Format(time.DateTime))
	return problem("jobs", Warn, text, overview.Renewal(kind, s.Job))
}
