package engine

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/job/ledger"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// commitInRound drives a scheduler.CommitRound for a job whose blocks are all in c.inline.
//
// The round of a job that is committed already spreads the facts that it has, so that a submitter may repeat it any
// number of times. The job may be running elsewhere then, so only the node that has signed its commit begins it.
func (cm *committer) commitInRound(ctx context.Context, m *protocol.Manifest, c *commit) (copies int, err error) {
	round := scheduler.NewCommitRound(c.job, m.Copies, cm.id, cm.Cluster.Storing())
	round.RankLast(cm.Cluster.HolderRanking())
	round.Doubt(c.silent)

	q := &protocol.CommitSmall{Job: c.job, Sent: c.inline}
	var own *ledger.Fact
	cm.withJob(ctx, c.job, func(_ time.Time, j *job) { q.Facts, own = j.plan.Ledger.Stated(protocol.Committed), j.unbegun })
	if len(q.Facts) == 0 {
		fact, err := c.fact(round.Copies())
		if err != nil {
			return 0, err
		}
		q.Facts, own = []protocol.Signed{fact.Signed}, &fact
	}

	err = cm.Cluster.Wire.Drive(ctx, round, func(ctx context.Context, a scheduler.Ask) (scheduler.Reply, error) {
		answer, err := rpc.Ask(ctx, cm.Cluster.Wire, a.To, protocol.CommitSmallCall, q, rpc.HoldWait)
		return rpc.ReplyOf(answer), err
	})
	if why := round.Failed(); err == nil && why != "" {
		err = errors.New(why)
	}
	if err != nil {
		cm.withJob(cm.Group.Context(), c.job, func(_ time.Time, j *job) { j.unbegun = own })
		return 0, err
	}
	if own != nil {
		cm.beginAfterRound(ctx, m, *own, round)
	}
	return round.Copies(), nil
}

// beginAfterRound starts offering a job's tasks. Its commit had to be signed before any reply, so a second one corrects
// the number of copies if necessary.
func (cm *committer) beginAfterRound(ctx context.Context, m *protocol.Manifest, commit ledger.Fact, round *scheduler.CommitRound) {
	begin, id := cm.beginning(ctx, m, commit, round.Holders()), commit.Body.Job
	cm.withJob(ctx, id, func(now time.Time, j *job) {
		j.unbegun = nil
		begin(now, j)
		if stated := commit.Body.Copies; round.Copies() < stated {
			cm.loop.publish(now, protocol.Fact{Job: id, Kind: protocol.Committed, Copies: stated, InputCopies: round.Copies()})
		}
	})
}

// acceptSmall stores all of a small job with its commit, and flushes them.
func (e *Engine) acceptSmall(ctx context.Context, from peer.ID, q *protocol.CommitSmall) error {
	if e.Summary(ctx, q.Job).Removed() {
		return fmt.Errorf("job %s was removed", q.Job)
	}
	store := func() error { return e.Replicas.StoreInline(ctx, q.Sent) }
	if err := e.Replicas.Space.WithRoom(ctx, store); err != nil {
		return fmt.Errorf("storing the job: %w", err)
	}
	m, err := e.Replicas.Manifest(ctx, q.Job, nil)
	if err != nil {
		return err
	}
	release, err := e.keepBundle(ctx, q.Job, m)
	if err != nil {
		return err
	}
	defer release()

	if e.manifest(q.Job) == nil { // which saves record from decoding the manifest again
		if err := e.load(q.Job, m, e.id, forMessage); err != nil {
			return err
		}
	}

	b, err := e.verify.OpenAll(ctx, from, &protocol.Done{Job: q.Job, Facts: q.Facts})
	if err != nil {
		return err
	}
	return e.committer.recordCommit(ctx, q.Job, from, b)
}

// keepBundle fails unless this node has a job's whole bundle, and keeps that at least until release is called. The
// ledger of a job without inputs keeps its table afterward, so such a job needs no lease.
func (e *Engine) keepBundle(ctx context.Context, job protocol.CID, m *protocol.Manifest) (release func(), err error) {
	release = e.Store.Guard(m.Bundle()) // first, so that no collection can take a block after the check (rule R13)
	if !hasNoInputs(m) {
		err = e.Replicas.JobInputs.Keep(job, m)
	}
	if err == nil {
		err = e.Replicas.JobInputs.CheckWhole(ctx, job, m)
	}
	if err != nil {
		release()
		return nil, err
	}
	return release, nil
}
