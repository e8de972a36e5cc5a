package pipeline

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/frontend/script"
	"github.com/meshnode/meshnode/internal/frontend/starttime"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// lastRunTime is how long a schedule outlasts its latest possible start. It is taken from the time for
	// which its result is kept.
	lastRunTime = 24 * time.Hour
	// TimeLayout is the layout of start times in messages.
	TimeLayout = "Mon 2006-01-02 15:04:05 MST"
)

// checkStartValues checks the options that say when a job starts, as far as it can without the script.
func (o *Options) checkStartValues(set optionSet) error {
	switch {
	case set["cron"] && o.Cron == "", set["begin"] && o.Begin == "":
		return errors.New("--cron and --begin must not be empty")
	case !isDefaultOrUpTo(o.KeepRuns, o.given("keep-runs"), protocol.MaxKeptRuns):
		return fmt.Errorf("--keep-runs must be from 1 to %d", protocol.MaxKeptRuns)
	}
	return nil
}

// resolveStart sets the job's start times.
func (d *Description) resolveStart(now time.Time) (err error) {
	o, spec := &d.options, &d.Job.Spec
	if d.Zone, err = starttime.Zone(o.Timezone); err != nil {
		return fmt.Errorf("--timezone: %w", err)
	}
	begin := now
	if d.Begin != "" {
		if begin, err = starttime.Begin(d.Begin, d.Zone, now); err != nil {
			return fmt.Errorf("--begin %s: %w", d.Begin, err)
		}
	}
	life := cmp.Or(spec.Expire, script.MaxRunTime)
	expiry := now.Add(life)
	if !begin.Before(expiry) {
		return fmt.Errorf("--begin %s: the job expires before that, on %s; see --expire", d.Begin, expiry.In(d.Zone).Format(TimeLayout))
	}
	if o.Cron == "" {
		if begin.After(now) {
			spec.Schedule.Begin = begin.UTC()
		}
		return nil
	}

	if begin.Before(now) {
		begin = now
	}
	spec.Schedule, err = starttime.Cron(o.Cron, d.Zone, begin, expiry, cmp.Or(o.KeepRuns, DefaultKeepRuns))
	if err != nil {
		return fmt.Errorf("--cron: %w", err)
	}
	spec.Expire = life + lastRunTime
	spec.Keep = protocol.KeepFor - lastRunTime
	return nil
}

// checkAwaitedFailure refuses to wait for a schedule's failure, which would be noticed only after its last run.
func checkAwaitedFailure(awaited api.JobStatus, name string) error {
	if !awaited.Kind().Traits().Repeats {
		return nil
	}
	return cause.WithHint(fmt.Errorf("--after-failure: job %s is a schedule, which a failed run does not end", name),
		"let each run report its own failure, as in: "+
			"--cron @daily --file nightly.sh --file notify.sh -- './nightly.sh || { ./notify.sh; exit 1; }'")
}
