package client

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/core/net/mesh/view"
	"github.com/meshnode/meshnode/protocol"
)

// forgottenAfter is how long a job must have been unknown before a waiter believes it. Its coordinators may be
// changing, or may just have returned.
const forgottenAfter = 15 * time.Second

// askEvery is how often a waiter that follows its own node's view of a job still asks the other coordinators.
const askEvery = 5 * time.Second

// Tracker holds the state of a job for a caller that waits for it. Every wait uses one, so all outlast an outage, and
// end if the mesh has forgotten the job. It is not safe for concurrent use.
type Tracker struct {
	// State is the last one that was seen, or zero. During an outage, it has protocol.CauseCutOff.
	State protocol.JobState

	client       *Client
	job          protocol.CID
	last         protocol.JobState // as a coordinator gave it
	isCurrent    bool              // the last Refresh has found the job
	isLocal      bool              // the state is this node's own
	asked        time.Time         // when other nodes were last asked, or the tracking began
	unknownSince time.Time         // zero while the job is known, or may be
}

// Track returns a Tracker that has not seen its job yet.
func (c *Client) Track(job protocol.CID) *Tracker {
	return &Tracker{client: c, job: job, asked: time.Now()}
}

// Refresh updates the state. It fails with api.ErrUnknownJob if the job was removed, or if the nodes that should know
// it respond that they do not.
func (t *Tracker) Refresh(ctx context.Context) error {
	s, err := t.client.lookup(ctx, t.job, t.last.Stewards)
	t.isCurrent = err == nil
	t.isLocal = false
	t.asked = time.Now()
	if s.Removal != nil {
		return removedError(t.job)
	}
	if err == nil {
		t.State, t.last = s, s
		t.unknownSince = time.Time{}
		return nil
	}

	wasSeen := t.last.Job.Defined()
	switch {
	case !errors.Is(err, api.ErrUnknownJob):
		return err
	case errors.Is(err, cause.ErrCutOff):
		t.markCutOff()
		t.unknownSince = time.Time{}
	case wasSeen && IsInconclusive(err), isUnanswered(err): // a slow node either answers later, or comes to count as offline
		t.unknownSince = time.Time{}
	case !t.State.Job.Defined() && !IsInconclusive(err):
		return err
	case t.unknownSince.IsZero():
		t.unknownSince = time.Now()
	case time.Since(t.unknownSince) > forgottenAfter:
		return err
	}
	return nil
}

// follow is like Refresh, but asks no other node while this one coordinates the job, and is therefore told of its end.
// Only the first coordinator knows why a job waits, so a caller that shows progress may have to ask.
func (t *Tracker) follow(ctx context.Context, showsProgress bool) error {
	s := t.client.coordinated(ctx, t.job)
	if s == nil {
		return t.Refresh(ctx)
	}
	knowsEnough := !showsProgress || s.Stewards[0] == t.client.cluster.ID()
	hasAskedLately := time.Since(t.asked) < askEvery+restsPerQuery*t.client.crowd.rest()
	mayKeepWaiting := !s.State.Ended() && knowsEnough && hasAskedLately
	if !mayKeepWaiting && !t.client.isSettled(s) {
		return t.Refresh(ctx)
	}
	t.setLocal(*s)
	return nil
}

// setLocal takes this node's own view as the state.
func (t *Tracker) setLocal(s protocol.JobState) {
	t.State, t.last = s, s
	t.isCurrent, t.isLocal = true, true
	t.unknownSince = time.Time{}
}

func (t *Tracker) markCutOff() {
	if !t.State.Job.Defined() {
		t.State = protocol.JobState{Job: t.job, State: protocol.StatePending}
	}
	t.State.Cause = protocol.CauseCutOff
	t.State.Waiting = "this node is cut off from the nodes that know the job"
	if offline := t.client.offline(); len(offline) > 0 {
		t.State.Waiting += " (offline: " + quantity.JoinUpTo(offline, ", ", maxNamed) + ")"
	}
	t.State.Silent, t.State.Preparing = nil, nil
}

// Find calls Refresh until it has found the job. It asks no other node about an open job that this one coordinates,
// because a caller that waits for the job's end refreshes the state anyway.
func (t *Tracker) Find(ctx context.Context) error {
	find := func() error {
		if s := t.client.coordinated(ctx, t.job); s != nil && !s.State.Ended() {
			t.setLocal(*s)
			return nil
		}
		return t.Refresh(ctx)
	}
	for {
		if err := t.client.crowd.poll(ctx, find); err != nil || t.isCurrent {
			return err
		}
		if !lifetime.Sleep(ctx, maxPoll) {
			return ctx.Err()
		}
	}
}

// isCutOff reports whether an outage explains why no node knows a job. If the job's last coordinators are known, only
// they count, so that a member that never returns does not keep every waiter waiting.
// A job that expires while one of its coordinators stays away is awaited until that one is removed.
func (c *Client) isCutOff(ctx context.Context, job protocol.CID, coordinators []peer.ID) bool {
	if len(coordinators) > 0 {
		return slices.ContainsFunc(coordinators, func(id peer.ID) bool { return c.mayReturn(id) && !c.reaches(ctx, id, job) })
	}
	mayStore := func(m view.Member) bool { return c.cluster.HasRole(m.ID, protocol.RoleStore) && c.mayReturn(m.ID) }
	if !slices.ContainsFunc(c.cluster.NotAlive(), mayStore) {
		return false
	}
	if len(c.cluster.Storing()) == 0 || c.cluster.CutOff() || !c.reachesHolders(job) {
		return true
	}
	_, err := c.store.Get(ctx, job) // a mistaken ID has no manifest
	return err == nil
}

// reachesHolders reports whether at least half of the nodes that would hold a job are live. Portable ones count only if no
// other would, because they may be away for weeks.
func (c *Client) reachesHolders(job protocol.CID) bool {
	portables := c.cluster.PortableCoordinators()
	holders := portables.Stewards(job, protocol.DefaultCopies, c.cluster.AllStoring())
	if stationary := slices.DeleteFunc(slices.Clone(holders), c.cluster.Portable); len(stationary) > 0 {
		holders = stationary
	}
	all, alive := len(holders), c.cluster.Alive()
	absent := slices.DeleteFunc(holders, func(id peer.ID) bool { return slices.Contains(alive, id) })
	return 2*len(absent) <= all
}

// mayReturn reports whether a member has been neither removed nor drained.
func (c *Client) mayReturn(id peer.ID) bool {
	removed, _ := c.cluster.Revoked(id)
	return !removed && !c.cluster.Marks().Of(id).Drained
}

// reaches reports whether a member is live. One of another region has to be asked.
func (c *Client) reaches(ctx context.Context, id peer.ID, job protocol.CID) bool {
	if !c.cluster.IsRemote(id) {
		return slices.Contains(c.cluster.Alive(), id)
	}
	_, answered := c.finder.ask(ctx, []peer.ID{id}, job, coordinatorsWait)
	return answered > 0
}
