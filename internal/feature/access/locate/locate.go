// Package locate finds the node on which a script runs, and opens streams to that node's SSH server.
//
// It waits for a task that has not started, and follows one that restarts elsewhere or is retried. It
// refuses a member early as a courtesy; the worker decides. A Finder is safe for concurrent use.
package locate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/internal/core/job/batch"
	"github.com/meshnode/meshnode/internal/core/job/delegation"
	"github.com/meshnode/meshnode/internal/core/job/jobname"
	"github.com/meshnode/meshnode/internal/core/job/jobquery"
	"github.com/meshnode/meshnode/internal/core/job/rights"
	"github.com/meshnode/meshnode/internal/core/net/pipes"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/internal/feature/access/sshserver"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// A waiter polls after a tenth of the time that it has waited, within these bounds.
const (
	minPoll = 20 * time.Millisecond
	maxPoll = time.Second
)

// Finder finds running scripts. Every exported field is required.
type Finder struct {
	*delegation.Checker
	Store    *storage.Store
	Batch    *batch.Service
	Endpoint *pipes.Endpoint // of sshserver.Protocol
	// Members returns all known members, including removed ones.
	Members func() []api.Admission
	Polls   *Polls

	actsFor *rights.Delegation // see For
}

// Resolve returns the job that a user means to enter.
func (f *Finder) Resolve(ctx context.Context, text string) (protocol.CID, error) {
	found, err := f.ResolveFor(ctx, text, api.UseEnter)
	return found.Job, err
}

// ResolveFor applies jobname.Resolve to what this node knows.
func (f *Finder) ResolveFor(ctx context.Context, text string, use api.JobUse) (api.ResolvedJob, error) {
	view := jobname.View{
		Self:     f.member(),
		Manifest: func(st api.JobStatus) (*protocol.Manifest, error) { return f.manifest(ctx, st) },
		Peers: func() []api.Peer {
			peers, _ := f.Cluster.AllPeers(ctx) // a member of a silent region can be named by its ID
			return peers
		},
	}
	job, err := protocol.ParseCID(text)
	isWholeID := err == nil
	switch {
	case !isWholeID:
		list, removed, err := f.Jobs.ListWithRemoved(ctx, jobquery.Query{Filter: jobname.Filter(text, use)})
		if err != nil {
			return api.ResolvedJob{}, err
		}
		view.JobList = list
		view.Removed = removed
	case use == api.UseLoad: // the status says which nodes have the manifest
		st, err := f.Jobs.Status(ctx, job)
		if err != nil {
			return api.ResolvedJob{}, err
		}
		view.Jobs = []api.JobStatus{st}
	}
	if !isWholeID || len(view.Jobs) > 0 { // a connection to a whole ID should cost nothing here
		view.Members = f.Members()
	}
	view.Roles = func(id peer.ID) []string { return f.submitterRoles(ctx, id, view.Jobs) }
	return jobname.Resolve(view, text, use)
}

// submitterRoles returns the roles of a member that submitted one of jobs.
func (f *Finder) submitterRoles(ctx context.Context, member peer.ID, jobs []api.JobStatus) []string {
	at := slices.IndexFunc(jobs, func(st api.JobStatus) bool { return st.Submitter == member })
	if at >= 0 {
		f.FetchCertificate(ctx, member, jobs[at].Stewards)
	}
	return f.Cluster.Roles(member)
}

func (f *Finder) manifest(ctx context.Context, st api.JobStatus) (*protocol.Manifest, error) {
	m, err := f.Replicas.Manifest(ctx, st.Job, f.Cluster.Sources(st.Stewards))
	return m, replica.NotFound(st.Job, err)
}

// Find waits until a script runs. Until then, it passes the job's status to report, which may be nil.
// It fails with api.ErrUnknownJob, api.ErrUnknownTask, api.ErrEnded, api.ErrNoAccess and api.ErrInput.
func (f *Finder) Find(ctx context.Context, ref api.TaskRef, report func(api.JobStatus)) (api.RunningTask, error) {
	s, err := f.newSearch(ctx, ref, report)
	if err != nil {
		return api.RunningTask{}, err
	}
	return s.await(ctx)
}

// Open is like Find, but returns a stream to the script's SSH server. The stream outlives ctx.
func (f *Finder) Open(ctx context.Context, ref api.TaskRef) (io.ReadWriteCloser, error) {
	s, err := f.newSearch(ctx, ref, nil)
	if err != nil {
		return nil, err
	}
	for {
		task, err := s.await(ctx)
		if err != nil {
			return nil, err
		}
		if task.Service {
			return nil, errWholeService
		}
		stream, err := f.enter(ctx, task, s.target.key)
		if err == nil {
			return stream, nil
		}
		if errors.Is(err, api.ErrNoAccess) || errors.Is(err, sshserver.ErrBusy) {
			return nil, err
		}
		if !lifetime.Sleep(ctx, maxPoll/4) { // the task or its node has just gone
			return nil, fmt.Errorf("%w; entering the task on node %s: %w", ctx.Err(), task.Node, err)
		}
	}
}

func (f *Finder) enter(ctx context.Context, task api.RunningTask, k protocol.Key) (pipes.Stream, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*rpc.CallWait)
	defer cancel()
	stream, err := f.Endpoint.Dial(ctx, task.Node)
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, stream.Abort)
	err = sshserver.Enter(stream, sshserver.Request{Job: task.Job, Task: k, Rank: task.Rank, For: f.CallingJob()})
	if !stop() || err != nil {
		stream.Abort()
		return nil, errors.Join(err, ctx.Err())
	}
	return stream, nil
}
