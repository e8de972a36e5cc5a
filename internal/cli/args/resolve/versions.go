package resolve

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/protocol"
)

// HasVersions reports whether a job is a service or a schedule. Those run until they are canceled, and are
// changed by submitting another version under the same name.
func HasVersions(st api.JobStatus) bool { return st.Service != nil || st.Schedule.Cron != "" }

func isOpenVersion(st api.JobStatus) bool { return HasVersions(st) && !st.State.Ended() }

// OpenVersions returns the services and schedules with a name that have not ended, newest first.
func OpenVersions(ctx context.Context, c *localapi.Client, name string) ([]api.JobStatus, error) {
	jobs, err := c.Jobs(ctx)
	return slices.DeleteFunc(jobs, func(st api.JobStatus) bool { return st.Name != name || !isOpenVersion(st) }), err
}

// chooseNamed returns the first of the jobs with one name, which is the newest. If that is a service or schedule
// that has ended, it prefers a version that has not. That must have the same submitter, so that a repeated
// job cancel never moves on to another member's job.
func chooseNamed(named []api.JobStatus, stderr io.Writer) protocol.CID {
	newest := named[0]
	chosen, which := newest.Job, "the newest"
	open := slices.IndexFunc(named, func(st api.JobStatus) bool { return isOpenVersion(st) && st.Submitter == newest.Submitter })
	if HasVersions(newest) && open > 0 {
		chosen, which = named[open].Job, "the newest that has not ended"
	}
	if len(named) > 1 {
		fmt.Fprintf(stderr, "meshnode: %d jobs are named %q; using %s, %s\n", len(named), newest.Name, which, chosen)
	}
	return chosen
}
