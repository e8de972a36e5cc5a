package engine

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// commitInRound drives a scheduler.CommitRound for a job whose blocks are all in c.inline.
//
// The round of a job that is committed already spreads the facts that it has, so that a submitter may repeat it any
// number of times. Such a job may be running elsewhere, so this node does not skip its takeover.
func (cm *committer) commitInRound(ctx context.Context, m *protocol.Manifest, c *commit) (copies int, err error) {
	round := scheduler.NewCommitRound(c.job, m.Copies, cm.id, cm.Cluster.Readers(m, cm.Cluster.Storing()))
	round.RankLast(cm.Cluster.HolderRanking().Portables)
	round.Doubt(c.silent)
	aim := round.Copies()
	fact, err := c.fact(aim)
	if err != nil {
		return 0, err
	}
	q := &protocol.CommitSmall{Job: c.job, Sent: c.inline}
	cm.withJob(ctx, c.job, func(_ time.Time, j *job) { q.Facts = j.plan.Ledger.Stated(protocol.Committed) })
	isRepeated := len(q.Facts) > 0
	if !isRepeated {
		q.Facts = []protocol.Signed{fact.Signed}
	}

	err = cm.Cluster.Wire.Drive(ctx, round, func(ctx context.Context, a scheduler.Ask) (scheduler.Reply, error) {
		answer, err := rpc.Ask(ctx, cm.Cluster.Wire, a.To, protocol.CommitSmallCall, q, rpc.HoldWait)
		return rpc.ReplyOf(answer), err
	})
	if err != nil {
		return 0, err
	}
	if why := round.Failed(); why != "" {
		return 0, errors.New(why)
	}
	if isRepeated {
		return round.Copies(), nil
	}

	begin := cm.beginning(ctx, m, fact, round.Holders())
	cm.withJob(ctx, c.job, func(now time.Time, j *job) {
		begin(now, j)
		if round.Copies() < aim { // the first fact had to be signed before the replies
			cm.loop.publish(now, protocol.Fact{Job: c.job, Kind: protocol.Committed, Copies: aim, InputCopies: round.Copies()})
		}
	})
	return round.Copies(), nil
}

// acceptSmall stores all of a small job with its commit, and flushes them.
func (e *Engine) acceptSmall(ctx context.Context, q *protocol.CommitSmall) error {
	if e.Summary(ctx, q.Job).Removed() {
		return fmt.Errorf("job %s was removed", q.Job)
	}
	if err := e.Replicas.StoreInline(ctx, q.Sent); err != nil {
		return fmt.Errorf("storing the job: %w", err)
	}
	m, err := e.Replicas.Manifest(ctx, q.Job, nil)
	if err != nil {
		return err
	}
	if err := e.Replicas.JobInputs.KeepWhole(ctx, q.Job, m); err != nil {
		return err
	}

	b, err := e.verify.Open(ctx, &protocol.Done{Job: q.Job, Facts: q.Facts})
	if err != nil {
		return err
	}
	return e.committer.record(ctx, q.Job, protocol.Committed, func(now time.Time, j *job) { e.loop.add(now, j, b) })
}
