package client

import (
	"context"
	"slices"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/internal/core/job/runnable"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/internal/core/task/scope"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// A waiter polls after a tenth of the time that it has waited, within these bounds.
	minPoll = 20 * time.Millisecond
	maxPoll = 500 * time.Millisecond
	// longPollTrips is the minimum length of a long poll, in round trips. The request itself takes
	// one, during which the job is not watched.
	longPollTrips = 4
)

// Wait returns when a job has ended. It calls report, which may be nil, with each change it sees. It
// fails as Tracker.Refresh does, and as runnable.BesideAncestors does.
func (c *Client) Wait(ctx context.Context, job protocol.CID, report func(api.JobStatus)) (api.JobStatus, error) {
	var patience time.Duration
	showsProgress := report != nil
	if !showsProgress { // only the end matters, and a long poll returns at once then
		patience = maxPoll
		report = func(api.JobStatus) {}
	}
	defer scope.Lend(ctx)()
	defer c.crowd.join()()

	var last api.JobStatus
	began, t := time.Now(), c.Track(job)
	if !showsProgress && c.crowd.rest() == 0 { // a short job then costs one request, even on a node that does not know it
		if final := c.awaitSettled(ctx, job); final != nil {
			return c.describeWhole(ctx, *final), nil
		}
	}
	for {
		if err := c.group.Err(); err != nil {
			return last, err
		}
		if err := c.crowd.poll(ctx, func() error { return t.follow(ctx, showsProgress) }); err != nil {
			return last, err
		}
		st := c.describe(c.CheckBasis(ctx, t.State))
		if t.isCurrent {
			c.rememberIfFinal(t.State)
			c.addFromManifest(ctx, t.State, &st)
		} else {
			st.Image, st.LeftOut = last.Image, last.LeftOut
		}
		if !st.State.Ended() {
			if st.Job.Defined() && progressed(last, st) {
				report(st)
			}
			last = st
			if err := c.checkAncestors(ctx, st); err != nil {
				return st, err
			}
			if t.State.Cause == protocol.CauseCutOff {
				lifetime.Sleep(ctx, maxPoll)
				continue
			}
			if t.restInCrowd(ctx) {
				continue
			}
			delay := min(max(minPoll, time.Since(began)/10), maxPoll)
			if final := c.longPoll(ctx, t, delay, patience); final != nil {
				st = c.describe(c.CheckBasis(ctx, *final))
			}
		}
		if st.State.Ended() {
			report(st)
			return st, nil
		}
		if ctx.Err() != nil {
			return last, ctx.Err()
		}
	}
}

// awaitSettled waits briefly for a job's presumed coordinator to report its result. It returns nil without one.
func (c *Client) awaitSettled(ctx context.Context, job protocol.CID) *protocol.JobState {
	coordinators := c.finder.coordinators(c.finder.regionOf(job), job)
	if replica.CheckCID(job) != nil || len(coordinators) == 0 || slices.Contains(coordinators, c.cluster.ID()) {
		return nil
	}
	q := &protocol.JobRef{Job: job, Patience: maxPoll}
	for range 2 { // a poll returns when the job has its root, and again when it has ended
		a, err := rpc.Ask(ctx, c.cluster.Wire, coordinators[0], protocol.StatusCall, q, q.Patience+cluster.StragglerWait)
		switch {
		case err != nil || a.Status == nil || a.Status.Job != job:
			return nil
		case c.rememberIfFinal(*a.Status):
			return a.Status
		case a.Status.State != protocol.StateProvisional:
			return nil
		}
	}
	return nil
}

// checkAncestors fails if a function waits for a job that needs what the function holds.
func (c *Client) checkAncestors(ctx context.Context, st api.JobStatus) error {
	hasStarted := st.Running > 0 || st.Done > 0
	mayRunElsewhere := len(c.cluster.RegionContacts()) > 0
	if hasStarted || mayRunElsewhere {
		return nil
	}
	return runnable.BesideAncestors(ctx, c.cluster, st.Require.Needs())
}

// progressed reports whether a waiter receives the change from one status to another. It gets every
// status of a job that is uncommitted, is being prepared or has silent runs, so that it can warn if that lasts.
func progressed(a, b api.JobStatus) bool {
	if a.Uncommitted || b.Uncommitted || replicasChanged(a.Service, b.Service) {
		return true
	}
	if len(a.Silent)+len(b.Silent) > 0 || len(a.Preparing)+len(b.Preparing) > 0 {
		return true
	}
	countsChanged := a.Done != b.Done || a.Running != b.Running || a.Queued != b.Queued
	return countsChanged || a.State != b.State || a.Waiting != b.Waiting || a.Progress != b.Progress
}

// longPoll waits for the delay, or for patience if that is longer and a coordinator watches the job. It returns
// early if that reports a result that is not in the last status, and with the job's state if that is final.
func (c *Client) longPoll(ctx context.Context, t *Tracker, delay, patience time.Duration) *protocol.JobState {
	job, last, deadline := t.job, &t.State, time.Now().Add(delay)
	if len(last.Stewards) > 0 {
		first := last.Stewards[0]
		if t.isLocal {
			first = c.cluster.ID()
		}
		q := &protocol.JobRef{Job: job, UntilResult: !last.Root.Defined()}
		q.Patience = min(max(delay, patience, longPollTrips*c.cluster.RoundTrip(first)), maxPoll)
		switch a, err := rpc.Ask(ctx, c.cluster.Wire, first, protocol.StatusCall, q, q.Patience+cluster.StragglerWait); {
		case err != nil || a.Status == nil || a.Status.Job != job:
		case c.rememberIfFinal(*a.Status):
			return a.Status
		case a.Status.Voidable || a.Status.State.Ended(): // the other coordinators must confirm it
			deadline = time.Now().Add(minPoll)
		case q.UntilResult && a.Status.Root.Defined():
			return nil
		}
	}
	lifetime.Sleep(ctx, time.Until(deadline))
	return nil
}
