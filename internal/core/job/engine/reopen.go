package engine

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/internal/core/job/ledger"
	"github.com/meshnode/meshnode/protocol"
)

// This file has the engine's part in the meeting of two sides of a partition (rules R25 and R27).

// witness implements scheduler.Witness for one job. The loop owns it.
type witness struct {
	loop *loop
	job  protocol.CID
}

func (w witness) Live() []protocol.Key { return w.loop.worker.Live(w.job) }

func (w witness) FirstRank(k protocol.Key) peer.ID {
	return w.loop.worker.FirstRank(w.loop.id, w.job, k)
}

// Holds may read the disk in the loop, but only for a success that competes with another run.
func (w witness) Holds(result protocol.CID) bool {
	complete, err := w.loop.Store.Complete(w.loop.Group.Context(), result)
	return err == nil && complete
}

// withoutPremature removes the records that would stop a run in favor of a result that only a laptop has. It
// reports whether there were none.
func (l *loop) withoutPremature(now time.Time, j *job, from peer.ID, b ledger.Batch) (_ ledger.Batch, isWhole bool) {
	arrival := j.coordinator.Arriving(now, from, witness{l, j.plan.Job})
	if arrival == nil {
		return b, true
	}
	count := len(b.Receipts) + len(b.Facts)
	b.Receipts = slices.DeleteFunc(b.Receipts, func(r ledger.Receipt) bool { return arrival.IsPrematureReceipt(r.Body) })
	b.Facts = slices.DeleteFunc(b.Facts, func(f ledger.Fact) bool { return arrival.IsPrematureFact(f.Body) })
	return b, len(b.Receipts)+len(b.Facts) == count
}

// beginEpoch acts on a new epoch of a job. Unless that has ended already, it forgets what an earlier end has left,
// which a job may have even while it is being loaded.
func (l *loop) beginEpoch(now time.Time, j *job) {
	j.coordinator.Reopened(now)
	if j.plan.Ended() != nil {
		return
	}

	id := j.plan.Job
	l.Logger.Info("job reopened", "job", id, "why", j.plan.State().Reopened)
	l.writer.unarchive(j)
	if err := l.Ledgers.Retain(id); err != nil {
		l.Logger.Warn("failed to retain the inputs of a reopened job", "job", id, "error", err)
	}
}

// reopen undoes end for a job whose end has become void.
func (l *loop) reopen(now time.Time, j *job) {
	j.ended = false
	l.open.add(j)
	j.removalsApplied = 0 // an ended job keeps the results of compromised members
	lifetime.Signal(l.reopened)
	j.coordinator.SetAwake(l.awake)
	l.refreshIfStale(now)
	l.setNodes(now, j)
	l.announce(j)
	l.broadcast(j, protocol.Reopened)
	j.opened, j.isTracked = now, false
	l.noteOpen(j)
}

// correct tells a node that has sent a void end of a job what has replaced it.
func (l *loop) correct(j *job, to peer.ID, sent ledger.Batch) {
	isVoid := func(f ledger.Fact) bool { return j.plan.Ledger.IsVoid(f.Body) }
	if !j.ended && to != l.id && slices.ContainsFunc(sent.Facts, isVoid) {
		l.send(to, &protocol.Done{Job: j.plan.Job, Facts: j.plan.Ledger.Stated(protocol.Reopened)})
	}
}

// TakeOver lets this node and the portable nodes that it reaches run a job, until they next meet a stationary one.
// It also ends the hold of a job that this node has left to others at its last stop.
// It fails with api.ErrUnknownJob, api.ErrEnded and api.ErrInput.
func (e *Engine) TakeOver(ctx context.Context, id protocol.CID) error {
	if err := replica.CheckCID(id); err != nil {
		return err
	}
	if !e.Cluster.HasRole(e.id, protocol.RoleStore) {
		return fmt.Errorf("%w: this node's membership lacks the role store, so it coordinates no jobs; "+
			"take the job over on another node", api.ErrInput)
	}
	if err := e.AwaitResumed(ctx); err != nil {
		return err
	}
	if _, err := e.Replicas.Manifest(ctx, id, e.Cluster.Sources(nil)); err != nil {
		return fmt.Errorf("%w: no node within reach has job %s", api.ErrUnknownJob, id)
	}
	if err := e.ensureJob(ctx, id, e.id); err != nil {
		return err
	}

	err := errStopping
	e.withJob(ctx, id, func(now time.Time, j *job) { err = e.loop.takeOver(now, j) })
	return err
}

func (l *loop) takeOver(now time.Time, j *job) error {
	if j.ended {
		return api.ErrEnded
	}
	wasHeld := j.isHeld()
	if wasHeld {
		l.heirs.Release(j.plan.Job)
		j.coordinator.SkipNews(now)
		l.followHold(now, j)
	}

	effects := j.coordinator.TakeOver(now)
	switch {
	case effects == nil && wasHeld:
		return nil
	case !l.Cluster.Portable(l.id):
		return fmt.Errorf("%w: this node is stationary, and takes this job over by itself", api.ErrInput)
	case effects == nil:
		return fmt.Errorf("%w: the job does not wait for a stationary node; meshnode job status says what it is doing", api.ErrInput)
	}

	l.perform(now, effects)
	if !l.writer.durable(j, protocol.Assigned) {
		return errNotWritten("the takeover", j.plan.Job)
	}
	return nil
}
