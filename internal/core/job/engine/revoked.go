package engine

import (
	"context"
	"slices"
	"time"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/job/jobkey"
	"github.com/meshnode/meshnode/internal/core/job/ledger"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

const (
	// revokedEvery is how often open jobs are compared with the removals of members, if there are any.
	revokedEvery = 2 * time.Second
	// orphanGrace is how long a job stays open once isOrphan is true, although it starts no tasks. The
	// remover may cancel it meanwhile, or a node that has only just loaded it learns how it has ended.
	orphanGrace = time.Minute
)

// enforceRemovals applies the removals of members to the open jobs, until ctx is canceled. It never
// changes a job that has ended.
func (e *Engine) enforceRemovals(ctx context.Context) {
	var orphans map[protocol.CID]time.Time
	for lifetime.Rest(ctx, revokedEvery, e.loop.reopened) {
		removals := e.Cluster.Removals()
		if removals == 0 {
			continue
		}

		var unchecked []*job
		e.loop.Do(ctx, func(now time.Time) {
			orphans = e.loop.failStranded(now, orphans)
			for j := range e.loop.open.all() {
				if j.removalsApplied < removals {
					j.removalsApplied = removals
					unchecked = append(unchecked, j)
				}
			}
		})
		for _, j := range unchecked {
			if err := e.discardUntrusted(ctx, j); err != nil && ctx.Err() == nil {
				e.Logger.Warn("failed to discard the results of a compromised member", "job", j.plan.Job, "error", err)
				e.loop.Do(ctx, func(time.Time) { j.removalsApplied = 0 })
			}
		}
	}
}

// discardUntrusted makes an open job forget the receipts of compromised members, so that their tasks run
// again. It reads and verifies the ledger outside the loop, which meanwhile notes the job's new records.
func (e *Engine) discardUntrusted(ctx context.Context, j *job) error {
	id := j.plan.Job
	if stored, err := e.Ledgers.Read(ctx, id); err != nil || !e.hasCompromised(stored) {
		return err
	}

	e.loop.Do(ctx, func(time.Time) { j.arrivals = &ledger.Batch{} })
	stored, err := e.Ledgers.Load(ctx, &e.Cluster.Seen, id)
	reloaded := false
	e.loop.Do(ctx, func(now time.Time) {
		arrivals := j.arrivals
		j.arrivals = nil
		if err == nil && !j.closed {
			stored.Append(*arrivals)
			e.loop.reload(now, j, stored)
			reloaded = true
		}
	})
	if !reloaded {
		return err
	}
	return e.deleteCompromised(ctx, id)
}

func (d *deps) hasCompromised(b ledger.Batch) bool {
	return slices.ContainsFunc(b.Receipts, func(r ledger.Receipt) bool { return ledger.Compromised(d.Cluster, r.Body) })
}

// deleteCompromised deletes the receipts of compromised members from the disk. The job must be open.
func (d *deps) deleteCompromised(ctx context.Context, id protocol.CID) error {
	d.Logger.Warn("discarding the results of a compromised member; their tasks run again", "job", id)
	return d.Ledgers.DeleteReceipts(ctx, id, func(r *protocol.Receipt) bool { return ledger.Compromised(d.Cluster, r) })
}

// hasEnded reports whether a job's stored facts have an end that is not void.
func hasEnded(id protocol.CID, m *protocol.Manifest, stored ledger.Batch) bool {
	plan := scheduler.NewPlan(id, m)
	for _, f := range stored.Facts {
		plan.AddFact(f.Signed, f.Body)
	}
	return plan.Ended() != nil
}

// reload rebuilds an open job from its records, because a plan cannot take back a receipt. The merge leaves
// out those of compromised members. The coordinator starts as it does after a restart, and the job's running
// tasks continue.
func (l *loop) reload(now time.Time, old *job, records ledger.Batch) {
	id := old.plan.Job
	scratch := old.scratch // the running tasks write to it
	old.scratch = nil
	l.remove(id)
	l.loadJob(now, id, old.plan.Manifest, records, forMessage) // it takes the old one's place, so the loop has room

	j := l.jobs[id]
	l.freeScratch(j)
	j.scratch = scratch
	j.hasRow = old.hasRow && !j.archived
	j.awaitsCommit = old.awaitsCommit
	j.unwritten = slices.Concat(old.unwritten, j.unwritten)
	j.unstored = slices.Concat(old.unstored, j.unstored)
}

// failStranded fails the jobs that this node coordinates and that can never finish, because of removals.
// It takes and returns the times since which orphans have been found open.
func (l *loop) failStranded(now time.Time, before map[protocol.CID]time.Time) map[protocol.CID]time.Time {
	orphans := map[protocol.CID]time.Time{}
	for j := range l.open.all() {
		if !j.coordinator.Acting() || j.milestone.hasResult {
			continue
		}
		id, why := j.plan.Job, ""
		if l.isOrphan(j.plan.Manifest) {
			since, known := before[id]
			if !known {
				since = now
			}
			orphans[id] = since
			if now.Sub(since) >= orphanGrace {
				why = l.whyOrphan(j.plan.Manifest)
			}
		}
		if jobkey.IsLost(l.Cluster, j.plan) {
			why = "every node that could decrypt its secrets was removed from the mesh; submit the job again, " +
				"which encrypts them to the present members"
		}
		if why != "" {
			l.perform(now, []scheduler.Effect{scheduler.Conclude{Job: id, Text: why, Cause: protocol.CauseOther, Firm: true}})
		}
	}
	return orphans
}

// isOrphan reports whether a job's submitter has lost the right to submit. No node starts its tasks, because
// a storing member may vouch for a job that a stolen key or a made-up node has signed since.
func (d *deps) isOrphan(m *protocol.Manifest) bool { return d.Cluster.MaySubmit(m.Submitter) != nil }

// whyOrphan returns the error of a job for which isOrphan is true.
func (d *deps) whyOrphan(m *protocol.Manifest) string {
	const advice = "; if you trust the job, submit it again"
	if _, compromised := d.Cluster.Revoked(m.Submitter); compromised {
		return "its submitter was removed as compromised" + advice
	}
	return "its submitter was removed with its inviter, or has lost the role submit" + advice
}
