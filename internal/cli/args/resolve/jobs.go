package resolve

import (
	"context"
	"errors"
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

// FindJob asks the node which job text means, and prints any note on its choice to stderr. On a node that does not
// resolve names, api.UseLoad and api.UseEnter fail, because they need manifests.
func FindJob(ctx context.Context, c *localapi.Client, text string, use api.JobUse, stderr io.Writer) (api.ResolvedJob, error) {
	if job, err := protocol.ParseCID(text); err == nil {
		return api.ResolvedJob{Job: job, Explicit: true}, nil
	}
	found, err := route.ResolveJob.Call(ctx, c, route.JobName{Job: text, Use: string(use)})
	if use == api.UseDepend && errors.Is(err, api.ErrInput) {
		// A node of an earlier release may not know this use. api.UseEnd refuses every name that it would.
		found, err = route.ResolveJob.Call(ctx, c, route.JobName{Job: text, Use: string(api.UseEnd)})
	}
	needsManifests := use == api.UseLoad || use == api.UseEnter
	if errors.Is(err, route.ErrOldNode) && !needsManifests {
		found, err = jobOnOldNode(ctx, c, text, use)
	}
	if err != nil {
		return api.ResolvedJob{}, err
	}
	if found.Note != "" {
		fmt.Fprintln(stderr, "meshnode: "+found.Note)
	}
	return found, nil
}

// jobOnOldNode applies the node's rule here, to the lists of a node that does not serve it.
func jobOnOldNode(ctx context.Context, c *localapi.Client, text string, use api.JobUse) (api.ResolvedJob, error) {
	jobs, err := c.Jobs(ctx)
	if err != nil {
		return api.ResolvedJob{}, err
	}
	self, err := c.Status(ctx)
	if err != nil {
		return api.ResolvedJob{}, err
	}
	members, err := route.Members.Call(ctx, c, route.None{})
	if err != nil && !errors.Is(err, route.ErrOldNode) {
		return api.ResolvedJob{}, err
	}

	view := jobname.View{Self: self.ID, Jobs: jobs, Offline: self.Away, Members: members}
	view.Peers = func() []api.Peer {
		peers, _, _ := c.AllPeers(ctx) // without them, a member can still be named by its ID
		return peers
	}
	return jobname.Resolve(view, text, use)
}

// OpenVersions returns the services and schedules with a name that have not ended, newest first.
func OpenVersions(ctx context.Context, c *localapi.Client, name string) ([]api.JobStatus, error) {
	list, err := c.FindJobs(ctx, api.JobQuery{Name: name, States: []string{jobquery.Open}})
	return slices.DeleteFunc(list.Jobs, func(st api.JobStatus) bool { return st.Name != name || !jobname.HasVersions(st) }), err
}
