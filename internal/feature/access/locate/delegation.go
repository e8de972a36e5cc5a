package locate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/job/client"
	"github.com/meshnode/meshnode/internal/core/job/rights"
	"github.com/meshnode/meshnode/internal/feature/access/sshserver"
	"github.com/meshnode/meshnode/protocol"
)

// delegationPoll is how often the job of a delegation is checked.
const delegationPoll = 2 * time.Second

// For returns a Finder that resolves names as the submitter of a job would, and has only the delegated rights.
func (f *Finder) For(d *rights.Delegation) *Finder {
	delegated := *f
	delegated.actsFor = d
	return &delegated
}

// CallingJob returns the job that the Finder acts for, or the zero CID.
func (f *Finder) CallingJob() protocol.CID {
	if f.actsFor == nil {
		return ""
	}
	return f.actsFor.Job
}

// member returns the member whose jobs need no qualified name.
func (f *Finder) member() peer.ID {
	if f.actsFor == nil {
		return f.Cluster.ID()
	}
	return f.actsFor.Manifest.Submitter
}

// RightTo returns what the Finder's user may do in a job's tasks.
func (f *Finder) RightTo(m *protocol.Manifest) rights.Right {
	if f.actsFor == nil {
		return rights.Of(f.Cluster, m, f.Cluster.ID())
	}
	return f.actsFor.RightTo(f.Cluster, m)
}

// NotShared returns the error for a job to which the Finder's user has no right.
func (f *Finder) NotShared(job protocol.CID) error {
	return sshserver.Request{Job: job, For: f.CallingJob()}.Refusal()
}

// AwaitEnd implements rights.Delegations. A delegation outlasts the silence of its job's coordinators.
func (f *Finder) AwaitEnd(ctx context.Context, d *rights.Delegation) error {
	poll, leave := f.Polls.join(d.Job)
	defer leave()
	for lifetime.Sleep(ctx, delegationPoll) {
		if err := d.CheckSigned(time.Now(), f.Cluster.HasRole); err != nil {
			return err
		}
		if poll.claim(time.Now()) {
			f.refresh(ctx, d.Job, poll)
		}
		if err := d.CheckOpen(time.Now(), *poll.state.Load()); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// refresh updates the state of a job, unless its coordinators are silent.
func (f *Finder) refresh(ctx context.Context, job protocol.CID, p *poll) {
	st, err := f.Jobs.Lookup(ctx, job)
	switch isForgotten := errors.Is(err, api.ErrUnknownJob) && !client.MayReturn(err); {
	case isForgotten:
		p.state.Store(&protocol.JobState{State: protocol.StateCancelled})
	case err == nil:
		p.state.Store(&st)
	}
}

// checkRelease fails if the Finder acts for a job, and all the nodes of another job are too old to admit it.
func (f *Finder) checkRelease(ctx context.Context, job protocol.CID, nodes []peer.ID) error {
	if f.actsFor == nil || len(nodes) == 0 {
		return nil
	}
	for _, a := range f.ask(ctx, nodes, sshserver.Request{Job: job}) {
		if a == nil || a.Delegations {
			return nil
		}
	}
	return fmt.Errorf("%w: job %s runs on node %s, whose release admits no connections from tasks; update that node",
		api.ErrNoAccess, job, cmp.Or(f.nameOf(nodes[0]), nodes[0].String()))
}
