package resolve

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/job/jobname"
	"github.com/meshnode/meshnode/internal/core/job/jobquery"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/protocol"
)

// Job is like FindJob, but returns only the job's ID.
func Job(ctx context.Context, c *localapi.Client, text string, use api.JobUse, stderr io.Writer) (protocol.CID, error) {
	found, err := FindJob(ctx, c, text, use, stderr)
	return found.Job, err
}

// FindJob asks the node which job text means, and prints any note on its choice to stderr.
func FindJob(ctx context.Context, c *localapi.Client, text string, use api.JobUse, stderr io.Writer) (api.ResolvedJob, error) {
	if job, err := protocol.ParseCID(text); err == nil {
		return api.ResolvedJob{Job: job, Explicit: true}, nil
	}
	found, err := route.ResolveJob.Call(ctx, c, route.JobName{Job: text, Use: string(use)})
	if err != nil {
		return api.ResolvedJob{}, err
	}
	if found.Note != "" {
		fmt.Fprintln(stderr, "meshnode: "+found.Note)
	}
	return found, nil
}

// OpenVersions returns the services and schedules with a name that have not ended, newest first.
func OpenVersions(ctx context.Context, c *localapi.Client, name string) ([]api.JobStatus, error) {
	list, err := c.FindJobs(ctx, api.JobQuery{Name: name, States: []string{jobquery.Open}})
	return slices.DeleteFunc(list.Jobs, func(st api.JobStatus) bool { return st.Name != name || !jobname.HasVersions(st) }), err
}
