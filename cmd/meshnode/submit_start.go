package main

import (
	"errors"
	"fmt"

	"github.com/spf13/pflag"

	"github.com/meshnode/meshnode/internal/cli/jobs/batch"
	"github.com/meshnode/meshnode/protocol"
)

// startFlags adds the flags of submit that say when a job starts.
func startFlags(f *pflag.FlagSet, o *batch.StartOptions) {
	f.StringArrayVar(&o.AfterAny, "after-any", nil, "like --after, however that `JOB` ends")
	f.StringArrayVar(&o.AfterFailure, "after-failure", nil, "like --after, but only if that `JOB` fails or is cancelled")
	f.StringVar(&o.Begin, "begin", "", "start no earlier than this `TIME`, such as 22:00, tomorrow, now+2hours or 2030-01-31T08:00")
	f.StringVar(&o.Cron, "cron", "", "run on this `SCHEDULE`, such as '30 2 * * *', @hourly or '@every 10m'; see docs/reference/schedules.md")
	f.StringVar(&o.Timezone, "timezone", "", "time `ZONE` of --cron and --begin, such as Europe/Berlin (default: this machine's)")
	f.IntVar(&o.KeepRuns, "keep-runs", batch.DefaultKeepRuns, "with --cron: keep the logs and files of this many runs")
}

// checkStart validates those flags, as far as it can without the script's directives.
func (o *submitFlags) checkStart(x *invocation) error {
	switch {
	case x.changed("cron") && o.Cron == "", x.changed("begin") && o.Begin == "":
		return errors.New("--cron and --begin must not be empty")
	case x.changed("keep-runs") && o.Cron == "":
		return errors.New("--keep-runs applies only to --cron")
	case x.changed("timezone") && o.Cron == "" && o.Begin == "":
		return errors.New("--timezone applies only to --cron and --begin")
	case o.KeepRuns < 1 || o.KeepRuns > protocol.MaxKeptRuns:
		return fmt.Errorf("--keep-runs must be from 1 to %d", protocol.MaxKeptRuns)
	case o.Cron != "" && o.Wait:
		return errors.New("--cron cannot be combined with --wait; follow the runs with: meshnode job logs -f JOB")
	}
	return nil
}
