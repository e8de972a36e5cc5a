// Package client queries and controls jobs from any node: status, results, logs, history and
// cancellation.
//
// A client needs no local state of a job. It asks the job's coordinators, then all members, then
// other regions, and merges their answers. All methods are safe for concurrent use. The methods of
// node.Node with the same names document their errors.
package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/sync/semaphore"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// Local is this node's own knowledge of jobs; see engine.Engine.
type Local interface {
	AwaitResumed(ctx context.Context) error
	AwaitMilestone(ctx context.Context, job protocol.CID, untilResult bool, timeout time.Duration)
	Compare(ctx context.Context, from peer.ID, ended []protocol.JobVersion) (*protocol.Comparison, error)
	Home(job protocol.CID) (region string, known bool)
	State(ctx context.Context, job protocol.CID) *protocol.JobState
	List(ctx context.Context, q *protocol.JobList) (page []protocol.JobState, more int)
	Stalled(ctx context.Context) []protocol.JobState
}

// Config holds the dependencies of a Client. Every field but DeleteEntries is required.
type Config struct {
	Cluster  *cluster.Cluster
	Store    *storage.Store
	Replicas *replica.Service
	Local    Local
	Group    *lifetime.Group
	Logger   *slog.Logger
	// DeleteEntries is retention.Policy.DeleteEntries.
	DeleteEntries func(ctx context.Context, job protocol.CID, m *protocol.Manifest, results func() []protocol.CID) error
}

// Client queries and controls jobs.
type Client struct {
	cluster  *cluster.Cluster
	store    *storage.Store
	replicas *replica.Service
	local    Local
	group    *lifetime.Group
	log      *slog.Logger

	deleteEntries func(context.Context, protocol.CID, *protocol.Manifest, func() []protocol.CID) error

	finder *finder
	lister *lister

	lastFinal atomic.Pointer[finalJob]
	crowd     crowd
}

// New returns a Client, and registers the handlers for other nodes' status and list queries.
func New(cfg Config) *Client {
	c := &Client{cluster: cfg.Cluster, store: cfg.Store, replicas: cfg.Replicas, local: cfg.Local, group: cfg.Group, log: cfg.Logger}
	c.deleteEntries = cfg.DeleteEntries
	c.crowd.polls = semaphore.NewWeighted(maxPolls)
	c.finder = &finder{cluster: cfg.Cluster, local: cfg.Local, log: cfg.Logger, seen: newSeenContests()}
	c.lister = &lister{cluster: cfg.Cluster, local: cfg.Local, group: cfg.Group, started: time.Now()}
	rpc.Handle(cfg.Cluster.Wire, protocol.StatusCall, c.finder.serveStatus)
	rpc.Handle(cfg.Cluster.Wire, protocol.JobsCall, c.lister.serveJobs)
	return c
}

// Cancel ends a job without a result.
func (c *Client) Cancel(ctx context.Context, job protocol.CID) error {
	return c.end(ctx, protocol.Fact{Job: job, Kind: protocol.Cancelled, Text: "cancelled on node " + c.cluster.Name()})
}

// Withdraw cancels one task of a job.
func (c *Client) Withdraw(ctx context.Context, job protocol.CID, k protocol.Key) error {
	run := &protocol.Failure{Task: k, Kind: protocol.FailUnknown, Code: protocol.Withdrawn, Text: "cancelled on node " + c.cluster.Name()}
	return c.end(ctx, protocol.Fact{Job: job, Kind: protocol.FailedRun, Run: run})
}

// Stop prevents a job from starting more tasks. The job ends when its running tasks do.
func (c *Client) Stop(ctx context.Context, job protocol.CID) error {
	return c.end(ctx, protocol.Fact{Job: job, Kind: protocol.Stopped, Text: "stopped on node " + c.cluster.Name()})
}

// end sends a job's coordinators a fact that ends it, or one of its tasks.
func (c *Client) end(ctx context.Context, f protocol.Fact) error {
	s, err := c.State(ctx, f.Job)
	if err != nil {
		return err
	}
	if s.State == protocol.StateFinal {
		return fmt.Errorf("%w: it has a result", api.ErrEnded)
	}
	if s.State.Ended() {
		return fmt.Errorf("%w: it is %s", api.ErrEnded, s.State)
	}
	if f, err = adaptToService(f, &s); err != nil {
		return err
	}
	f.CutOff = f.Kind == protocol.Cancelled && c.cluster.CutOff()
	if err := c.state(ctx, s, f, rpc.CallWait); err != nil {
		return fmt.Errorf("no coordinator accepted the cancellation: %w", err)
	}
	return nil
}

// state signs a user's fact, and sends it to the job's coordinators. It fails unless one of them has stored it.
func (c *Client) state(ctx context.Context, s protocol.JobState, f protocol.Fact, wait time.Duration) error {
	f.At = c.cluster.Clock.Local()
	signed, err := c.cluster.Seen.SignFact(f, c.cluster.Key())
	if err != nil {
		return err
	}
	accepted, last := false, errors.New("none of them knows the job")
	for i, id := range s.Stewards {
		a, err := rpc.Ask(ctx, c.cluster.Wire, id, protocol.CancelCall, &protocol.Cancel{Job: f.Job, Fact: signed}, wait)
		if err != nil && i == 0 && f.Run != nil { // it would learn of the fact from the others, and might ignore it
			return fmt.Errorf("the job's coordinator did not cancel the task: %w", err)
		}
		if err != nil {
			last = err
			continue
		}
		accepted = accepted || a.Known
	}
	if !accepted {
		return last
	}
	return nil
}

// Inputs returns the roots of a job's inputs, if this node has the job's manifest.
func (c *Client) Inputs(ctx context.Context, job protocol.CID) ([]protocol.CID, error) {
	if err := replica.CheckCID(job); err != nil {
		return nil, err
	}
	doc, err := c.store.Get(ctx, job)
	if err != nil {
		return nil, fmt.Errorf("%w on this node: %s", api.ErrUnknownJob, job)
	}
	m, err := c.cluster.Seen.OpenManifest(doc)
	if err != nil {
		return nil, err
	}
	return m.Inputs, nil
}

// Manifest returns a job's manifest, which says nothing about whether the job was removed. It may wait for the
// end of an outage, as a Tracker does.
func (c *Client) Manifest(ctx context.Context, job protocol.CID, wait bool) (*protocol.Manifest, error) {
	if err := cmp.Or(c.group.Err(), replica.CheckCID(job)); err != nil {
		return nil, err
	}
	if doc, err := c.store.Get(ctx, job); err == nil {
		if m, err := c.cluster.Seen.OpenManifest(doc); err == nil {
			return m, nil
		}
	}

	if !wait {
		s, err := c.State(ctx, job)
		if err != nil {
			return nil, err
		}
		return c.manifest(ctx, s)
	}
	t := c.Track(job)
	if err := t.Find(ctx); err != nil {
		return nil, err
	}
	var m *protocol.Manifest
	err := c.outlastOutage(ctx, job, t.State.Stewards, func() (err error) {
		m, err = c.manifest(ctx, t.State)
		return err
	})
	return m, err
}

// manifest returns a job's manifest from this node or another, preferably a coordinator.
func (c *Client) manifest(ctx context.Context, s protocol.JobState) (*protocol.Manifest, error) {
	m, err := c.replicas.Manifest(ctx, s.Job, c.cluster.Sources(s.Stewards))
	return m, replica.NotFound(s.Job, err)
}

// detailWait returns the timeout of a query for a job's runs or history. The node may first have to
// load an ended job from its disk, which takes time for each task.
func detailWait(s protocol.JobState) time.Duration {
	if !s.State.Ended() {
		return rpc.CallWait
	}
	return rpc.CallWait + time.Duration(s.Total)*time.Millisecond/2
}
