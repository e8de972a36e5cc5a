package main

import (
	"github.com/spf13/pflag"

	"github.com/meshnode/meshnode/internal/frontend/pipeline"
)

// startFlags adds the flags of submit that say when a job starts.
func startFlags(f *pflag.FlagSet, o *pipeline.Options) {
	f.StringArrayVar(&o.AfterAny, "after-any", nil, "like --after, however that `JOB` ends")
	f.StringArrayVar(&o.AfterFailure, "after-failure", nil, "like --after, but only if that `JOB` fails or is cancelled")
	f.StringVar(&o.Begin, "begin", "", "start no earlier than this `TIME`, such as 22:00, tomorrow, now+2hours or 2030-01-31T08:00")
	f.StringVar(&o.Cron, "cron", "", "run on this `SCHEDULE`, such as '30 2 * * *', @hourly or '@every 10m'; see docs/reference/schedules.md")
	f.StringVar(&o.Timezone, "timezone", "", "time `ZONE` of --cron and --begin, such as Europe/Berlin (default: this machine's)")
	f.IntVar(&o.KeepRuns, "keep-runs", pipeline.DefaultKeepRuns, "with --cron: keep the logs and files of this many runs")
}
