package batch

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/cli/args/resolve"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/frontend/pipeline"
	"github.com/meshnode/meshnode/internal/server/localapi"
)

// describeStart prints when the job starts and, if it repeats, when it ends.
func describeStart(d *pipeline.Description, w io.Writer) {
	schedule := d.Job.Spec.Schedule
	format := func(t time.Time) string { return t.In(d.Zone).Format(pipeline.TimeLayout) }
	switch {
	case schedule.Repeats():
		starts := schedule.Starts()
		fmt.Fprintf(w, "meshnode: schedule %s; the next run is on %s\n", termtext.Printable(schedule.Cron), format(schedule.Begin))
		fmt.Fprintf(w, "meshnode: it ends on %s, after %s, and keeps the logs and files of the last %d\n",
			format(time.Unix(starts[len(starts)-1], 0)), quantity.Count(len(starts), "run"), schedule.Keep)
	case !schedule.IsZero():
		fmt.Fprintf(w, "meshnode: the job starts on %s, or later if no node has room\n", format(schedule.Begin))
	case d.Begin != "" && d.Begin != "now":
		fmt.Fprintf(w, "meshnode: the job starts at once, because --begin %s has passed\n", termtext.Printable(d.Begin))
	}
}

// warnOtherSchedules names the jobs that a new schedule was probably meant to replace.
func warnOtherSchedules(ctx context.Context, c *localapi.Client, command string, s submitted, stderr io.Writer) {
	if !s.job.Spec.Kind().Traits().Repeats {
		return
	}
	versions, err := resolve.OpenVersions(ctx, c, s.job.Spec.Name)
	if err != nil {
		fmt.Fprintf(stderr, "meshnode: warning: cannot tell whether another schedule has this name: %v\n", err)
	}
	for _, st := range versions {
		if st.Job != s.id {
			fmt.Fprintln(stderr, "meshnode: warning: "+render.StillRuns(st, render.FetchNames(ctx, c), command))
		}
	}
}
