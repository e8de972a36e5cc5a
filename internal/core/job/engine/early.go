package engine

import (
	"context"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/job/ledger"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// This file has the engine's part in the early jobs that this node submits; see submit.Engine.

// StartEarly starts one of this node's jobs without a commit. Sources hold all its inputs. The job
// counts as uncommitted until EndEarly, even if a coordinator has recorded the commit here, because
// the others may not have it yet.
func (e *Engine) StartEarly(ctx context.Context, doc []byte, sources []peer.ID) error {
	id, m, err := e.committer.admit(ctx, doc)
	if err != nil {
		return err
	}
	fact, err := ledger.SignFact(&e.Cluster.Seen, protocol.Fact{Job: id, Kind: protocol.Started, At: e.Cluster.Clock.Local()}, e.Cluster.Key())
	if err != nil {
		return err
	}
	if err := e.committer.begin(ctx, m, fact, sources); err != nil {
		return err
	}
	e.withJob(ctx, id, func(now time.Time, j *job) {
		j.awaitsCommit = true
		e.loop.forward(now, j, ledger.Batch{Facts: []ledger.Fact{fact}})
	})
	e.Logger.Info("job started before its commit", "job", id)
	return nil
}

// ResumeEarly returns this node's uncommitted jobs that may still need their inputs, once those on
// disk are loaded.
func (e *Engine) ResumeEarly(ctx context.Context) (jobs []protocol.CID, err error) {
	if err := e.AwaitResumed(ctx); err != nil {
		return nil, err
	}
	err = e.do(ctx, func(time.Time) {
		for _, j := range e.loop.jobs {
			if j.plan.Uncommitted() && j.plan.Manifest.Submitter == e.id && j.plan.InputUse() != scheduler.InputsUnused {
				j.awaitsCommit, jobs = true, append(jobs, j.plan.Job)
			}
		}
	})
	return jobs, err
}

// EndEarly records that a job is committed, or needs no commit.
func (e *Engine) EndEarly(ctx context.Context, id protocol.CID) {
	e.withJob(ctx, id, func(_ time.Time, j *job) {
		j.awaitsCommit, j.located = false, time.Time{}
		e.loop.announce(j) // the reply has the commit, if this node was not asked to record it
		j.noteMilestone()
	})
}

// CommitFailed records why an attempt to commit an early job failed, for the job's status.
func (e *Engine) CommitFailed(ctx context.Context, id protocol.CID, why string) {
	e.withJob(ctx, id, func(_ time.Time, j *job) { j.commitError = protocol.Cut(why, protocol.MaxText) })
}

// InputUse returns what a job's inputs are needed for, and a channel that is closed when that may
// have changed.
func (e *Engine) InputUse(ctx context.Context, id protocol.CID) (use scheduler.InputUse, changed <-chan struct{}) {
	e.withJob(ctx, id, func(_ time.Time, j *job) {
		if e.life(j.plan.Manifest) == scheduler.Running {
			use, changed = j.plan.InputUse(), j.milestone.next
		}
	})
	return use, changed
}

// Supply reports whether the commit of an early job should wait for workers that fetch its files, and returns some
// that have them; see scheduler.Steward.Supply.
func (e *Engine) Supply(ctx context.Context, id protocol.CID) (waits bool, relays []peer.ID) {
	e.withJob(ctx, id, func(now time.Time, j *job) { waits, relays = j.coordinator.Supply(now) })
	return waits, relays
}

// Fail fails a job, unless it has ended.
func (e *Engine) Fail(ctx context.Context, id protocol.CID, why string) {
	e.withJob(ctx, id, func(now time.Time, j *job) {
		if !j.ended {
			e.loop.perform(now, []scheduler.Effect{scheduler.Conclude{Job: id, Text: protocol.Cut(why, protocol.MaxText), Firm: true}})
		}
	})
}

// milestone is the part of a job's state that waiters react to at once.
type milestone struct {
	hasResult, ended, awaitsCommit bool
	use                            scheduler.InputUse
	next                           chan struct{} // closed when one of the other fields changes
}

// noteMilestone wakes the job's waiters if it has reached another milestone.
func (j *job) noteMilestone() {
	now := milestone{j.plan.Root().Defined(), j.ended, j.awaitsCommit, j.plan.InputUse(), j.milestone.next}
	if now != j.milestone {
		close(now.next)
		now.next = make(chan struct{})
		j.milestone = now
	}
}
