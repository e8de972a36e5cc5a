package resolve

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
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

// chooseNamed returns the job that a name means, and says which if there are several. They are newest first.
func chooseNamed(ctx context.Context, c *localapi.Client, named []api.JobStatus, stderr io.Writer) (protocol.CID, error) {
	if len(named) == 1 {
		return named[0].Job, nil
	}
	self, err := c.Status(ctx)
	if err != nil {
		return "", err
	}
	chosen, which := choose(named, self.ID)
	owner := ""
	if chosen.Submitter != self.ID {
		owner = ", which " + render.FetchNames(ctx, c).Short(chosen.Submitter) + " submitted"
	}
	fmt.Fprintf(stderr, "meshnode: %d jobs are named %q; using %s, %s%s\n", len(named), chosen.Name, which, chosen.Job, owner)
	return chosen.Job, nil
}

// choose returns the newest job. If that is a service or a schedule, it considers only one submitter's
// versions, the caller's if there are any, and prefers one that has not ended. A repeated job cancel
// therefore never moves on to another member's job.
func choose(named []api.JobStatus, self peer.ID) (chosen api.JobStatus, which string) {
	if !HasVersions(named[0]) {
		return named[0], "the newest"
	}
	newest, which := 0, "the newest"
	if own := slices.IndexFunc(named, func(st api.JobStatus) bool { return HasVersions(st) && st.Submitter == self }); own > 0 {
		newest, which = own, "your newest"
	}
	owner := named[newest].Submitter
	if open := slices.IndexFunc(named, func(st api.JobStatus) bool { return isOpenVersion(st) && st.Submitter == owner }); open > newest {
		return named[open], which + " that has not ended"
	}
	return named[newest], which
}
