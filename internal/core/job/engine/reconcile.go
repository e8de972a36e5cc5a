package engine

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
)

// reconcileEvery is how often the comparisons of ended jobs are batched; see scheduler.Reconciler.
const reconcileEvery = time.Second

// reconcile runs anti-entropy for ended jobs until ctx is canceled.
func (e *Engine) reconcile(ctx context.Context) {
	for lifetime.Sleep(ctx, reconcileEvery) {
		var due map[peer.ID][]protocol.JobVersion
		e.loop.Do(ctx, func(now time.Time) {
			e.loop.reconciler.SetMembers(e.Cluster.Storing())
			e.loop.reconciler.SetPortables(e.Cluster.PortableCoordinators())
			due = e.loop.reconciler.Due(now)
		})
		fanout.Each(len(due), slices.Collect(maps.Keys(due)), func(_ int, id peer.ID) { e.compareWith(ctx, id, due[id]) })
	}
}

// compareWith compares ended jobs with a coordinator, and loads only those that differ, to exchange
// their records. It leaves the jobs that the coordinator does not know to repair, which copies them at
// its own pace. The reconciler repeats every comparison that did not agree.
func (e *Engine) compareWith(ctx context.Context, id peer.ID, versions []protocol.JobVersion) {
	q := &protocol.JobRef{Job: versions[0].Job, Ended: &protocol.EndedJobs{Jobs: versions}}
	a, err := rpc.Ask(ctx, e.Cluster.Wire, id, protocol.StatusCall, q, rpc.CallWait)
	if err != nil {
		e.Logger.Debug("failed to compare ended jobs", "peer", id, "error", err)
		return
	}
	var c protocol.Comparison // an older node cannot compare, so it is not asked again
	if a.Compared != nil {
		c = *a.Compared
	}
	var agreed []protocol.JobVersion
	for _, v := range versions {
		if slices.Contains(c.Different, v.Job) {
			e.withJob(ctx, v.Job, func(now time.Time, j *job) { e.loop.exchange(now, j, id) })
		} else if !slices.Contains(c.Unknown, v.Job) {
			agreed = append(agreed, v)
		}
	}
	e.loop.Do(ctx, func(time.Time) {
		for _, v := range agreed {
			e.loop.reconciler.Agreed(id, v)
		}
	})
}

// exchange starts to merge the ledger of an ended job with a coordinator's.
func (l *loop) exchange(now time.Time, j *job, with peer.ID) {
	l.refreshIfStale(now)
	l.setNodes(now, j)
	l.noteVersion(j)
	l.perform(now, j.coordinator.Ending().Announce(with, slices.Contains(j.coordinator.Stewards(), l.id), true))
}

// Compare compares a peer's versions of ended jobs with this node's. It loads no job.
func (e *Engine) Compare(ctx context.Context, theirs []protocol.JobVersion) (*protocol.Comparison, error) {
	c := &protocol.Comparison{}
	err := e.do(ctx, func(time.Time) {
		for _, v := range theirs {
			switch own, ended := e.loop.reconciler.Version(v.Job); {
			case !ended && e.loop.open.byID[v.Job] == nil:
				c.Unknown = append(c.Unknown, v.Job)
			case !ended || own != v.Digest:
				c.Different = append(c.Different, v.Job)
			}
		}
	})
	return c, err
}

// noteVersion passes the version of an ended job to the reconciler, and calls Config.Ended. Only the
// job's own region does so.
func (l *loop) noteVersion(j *job) {
	if !j.ended || !l.Cluster.IsLocal(j.home) {
		return
	}
	if l.Ended != nil {
		l.Ended(j.plan.Job)
	}
	version := j.coordinator.Ending().Version()
	if entry, _ := l.archive.Lookup(j.plan.Job); entry.Version != version {
		l.writer.unarchive(j)
	}
	l.reconciler.Set(j.plan.Job, j.plan.Manifest.Copies, version)
	l.reconciler.SetVoidable(j.plan.Job, j.plan.Ended().Voidable())
}

// amend acts on new records of a job that had already ended with the given fact.
func (l *loop) amend(j *job, was *protocol.Fact) {
	id := j.plan.Job
	end := j.plan.Ended()
	if end != was {
		l.broadcast(j, end.Kind)
	}
	hasGainedResult := was.Kind == protocol.Cancelled && end.Kind == protocol.Final
	if !hasGainedResult && !j.plan.State().Ambiguous {
		return
	}
	outcome := j.outcome()
	if outcome == nil {
		return
	}
	// The other side of a partition may have won, whose result this node must now keep and replicate.
	if kept, released := l.Ledgers.Released(id); released && !slices.Equal(kept.Joins, outcome.Joins) {
		if err := l.Ledgers.Release(id, *outcome); err != nil {
			l.Logger.Warn("failed to record the new result of a job", "job", id, "error", err)
		}
	}
	l.Repair.Track(l.endedGroup(id, j.home, j.plan.Manifest.Copies, 0, time.Time{}))
}

// uphold demotes the late receipts that have displaced a part of a job's final result.
func (l *loop) uphold(now time.Time, j *job) {
	facts := j.plan.Uphold()
	if len(facts) == 0 || !l.Cluster.HasRole(l.id, protocol.RoleStore) { // other nodes would refuse them
		return
	}
	if b, ok := l.sign(now, facts...); ok {
		l.add(now, j, b)
	}
}
