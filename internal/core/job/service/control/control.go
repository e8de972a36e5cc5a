// Package control connects the coordinators of services on a node to the rest of the mesh. It passes them the
// demand of balancers, and carries the messages between an update and the services that it replaces.
//
// Call [Control.Register] before the node accepts calls, and [Control.Run] once. It is safe for concurrent use.
package control

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/internal/core/job/client"
	"github.com/meshnode/meshnode/internal/core/job/delegation"
	"github.com/meshnode/meshnode/internal/core/job/rights"
	"github.com/meshnode/meshnode/internal/core/job/service"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

const (
	// idlePoll is how often a node without an update looks for one.
	idlePoll = time.Second
	// parallelQueries bounds the updates that are served at once.
	parallelQueries = 8
)

// Coordinators are the coordinators on this node; see engine.Services.
type Coordinators interface {
	Manifest(job protocol.CID) *protocol.Manifest
	Demand(ctx context.Context, job protocol.CID, from scheduler.Balancer, open int)
	HandOver(ctx context.Context, h scheduler.Handover, created time.Time)
	Updates(ctx context.Context) []service.Update
	ObservePredecessor(ctx context.Context, job protocol.CID, st *protocol.JobState) *scheduler.Handover
}

// Control serves the coordinators of services. Every field is required.
type Control struct {
	Cluster      *cluster.Cluster
	Replicas     *replica.Service
	Jobs         *client.Client
	Coordinators Coordinators
	Delegations  *delegation.Checker
}

// Register registers the handlers of its RPCs.
func (c *Control) Register() {
	rpc.Handle(c.Cluster.Wire, service.DemandCall, c.demand)
	rpc.Handle(c.Cluster.Wire, service.HandoverCall, c.handOver)
}

// demand accepts the demand of a member or a task that may connect to the service.
func (c *Control) demand(ctx context.Context, from peer.ID, q *service.Demand) (*protocol.PlainAnswer, error) {
	m := c.Coordinators.Manifest(q.Job)
	if m == nil {
		return &protocol.PlainAnswer{}, api.ErrUnknownJob
	}
	right := rights.Of(c.Cluster, m, from)
	if q.For.Defined() {
		d, err := c.Delegations.Confirm(ctx, from, q.For)
		if err != nil {
			return &protocol.PlainAnswer{}, err
		}
		right = d.RightTo(c.Cluster, m)
	}
	if right == rights.None {
		return &protocol.PlainAnswer{}, rights.NotShared(q.Job)
	}
	c.Coordinators.Demand(ctx, q.Job, scheduler.Balancer{Node: from, ID: q.Balancer}, q.Open)
	return &protocol.PlainAnswer{}, nil
}

// handOver accepts a message from a possible coordinator, if the successor's signed manifest entitles it.
func (c *Control) handOver(ctx context.Context, from peer.ID, h *scheduler.Handover) (*protocol.PlainAnswer, error) {
	m := c.Coordinators.Manifest(h.Job)
	if m == nil {
		return &protocol.PlainAnswer{}, api.ErrUnknownJob
	}
	if !c.Cluster.HasRole(from, protocol.RoleStore) {
		return &protocol.PlainAnswer{}, errors.New("only a member with the role store can coordinate an update")
	}
	next, err := c.Replicas.Manifest(ctx, h.Successor, []peer.ID{from})
	if err != nil {
		return &protocol.PlainAnswer{}, err
	}
	if removed, _ := c.Cluster.Revoked(m.Submitter); removed && len(c.Cluster.SignedRoles(next.Submitter)) == 0 {
		_ = c.Cluster.FetchChains(ctx, from, []peer.ID{next.Submitter}) // without a certificate, it is no admin
	}
	if !rights.Replaces(c.Cluster, next, h.Job, m) {
		return &protocol.PlainAnswer{}, fmt.Errorf("job %s may not replace job %s", h.Successor, h.Job)
	}
	c.Coordinators.HandOver(ctx, *h, next.Created)
	return &protocol.PlainAnswer{}, nil
}

// Run serves the updates that this node actively coordinates, until ctx is canceled.
func (c *Control) Run(ctx context.Context) {
	for pause := idlePoll; lifetime.Sleep(ctx, pause); {
		updates := c.Coordinators.Updates(ctx)
		fanout.Each(parallelQueries, updates, func(_ int, u service.Update) { c.advance(ctx, u) })
		pause = idlePoll
		if len(updates) > 0 {
			pause = scheduler.HandoverEvery
		}
	}
}

// advance shows an update the state of a predecessor, and sends its reply to that one's coordinators.
func (c *Control) advance(ctx context.Context, u service.Update) {
	st, err := c.Jobs.Lookup(ctx, u.Predecessor)
	if hasExpired := errors.Is(err, api.ErrUnknownJob) && !client.MayReturn(err); hasExpired {
		st = protocol.JobState{Job: u.Predecessor, State: protocol.StateCancelled}
	} else if err != nil {
		return
	}
	if h := c.Coordinators.ObservePredecessor(ctx, u.Job, &st); h != nil {
		for _, id := range st.Stewards {
			rpc.Tell(c.Cluster.Wire, id, service.HandoverCall, h)
		}
	}
}
