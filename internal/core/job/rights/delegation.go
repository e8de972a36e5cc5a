package rights

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

// ErrUnconfirmed reports that a delegation may be valid, but that the job's coordinators have not said so yet.
var ErrUnconfirmed = errors.New("the coordinators of the calling job have not confirmed that it runs on this node")

// Delegation lets a worker connect to ports on behalf of the submitter of a job that it runs. The worker's own
// rights do not apply to such a connection.
//
// Both nodes keep checking for the job's end, its expiry and a removal. The job's state is not signed, and
// coordinators that are merely silent end no connection.
type Delegation struct {
	Worker   peer.ID
	Job      protocol.CID
	Manifest *protocol.Manifest // of Job, verified
}

// Delegations checks the claims of workers; see locate.Finder.
type Delegations interface {
	// Confirm fails with api.ErrNoAccess and ErrUnconfirmed.
	Confirm(ctx context.Context, worker peer.ID, job protocol.CID) (*Delegation, error)
	// AwaitEnd returns why a delegation has ended, or the error of ctx.
	AwaitEnd(context.Context, *Delegation) error
}

// RightTo returns what the delegation allows in the tasks of another job.
func (d *Delegation) RightTo(o Owners, m *protocol.Manifest) Right {
	if m.Access.Port == 0 {
		return None
	}
	return min(Of(o, m, d.Manifest.Submitter), Port)
}

// CheckSigned fails with api.ErrNoAccess unless the manifest and the members' certificates allow the delegation.
func (d *Delegation) CheckSigned(now time.Time, hasRole func(peer.ID, string) bool) error {
	m := d.Manifest
	switch {
	case !hasRole(m.Submitter, protocol.RoleSubmit):
		return d.refusal("has a submitter that was removed, or may not submit")
	case !hasRole(d.Worker, protocol.RoleWork), m.Secrets.Excludes(d.Worker):
		return d.refusal("may not run on this node")
	case now.After(m.RunUntil):
		return d.refusal("has expired")
	}
	return nil
}

// CheckOpen fails with api.ErrNoAccess once the job has ended. The replicas of a replaced service get time to
// finish their requests.
func (d *Delegation) CheckOpen(now time.Time, st protocol.JobState) error {
	mayDrain := st.Cause == protocol.CauseReplaced && now.Before(st.Finished.Add(protocol.Grace))
	if st.State.Ended() && !mayDrain {
		return d.refusal("has ended")
	}
	return nil
}

// IsListed reports whether the job's state names the worker, or is too short to name all. Earlier workers
// count, because st.Nodes omits duplicate runs and lags behind short tasks.
func (d *Delegation) IsListed(st protocol.JobState) bool {
	return slices.Contains(st.Nodes, d.Worker) || st.Workers[d.Worker] > 0 || len(st.Nodes) >= protocol.MaxSources
}

func (d *Delegation) refusal(why string) error {
	return fmt.Errorf("%w: the calling job %s %s", api.ErrNoAccess, d.Job, why)
}

// NotDelegated is like NotShared, for a task that calls.
func NotDelegated(job protocol.CID) error {
	return fmt.Errorf("%w: job %s has no --port that this task's submitter may use; its own submitter can allow that with --share",
		api.ErrNoAccess, job)
}
