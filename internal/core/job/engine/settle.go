package engine

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/internal/core/job/verify"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// proposalWait bounds the wait for a coordinator that counts as live, but does not answer a proposal. The failure
// detector usually ends that wait much sooner.
const proposalWait = 15 * time.Second

// settle replicates the parts of a job's result with their receipts, and proposes its root to the other coordinators.
// It then declares the job final (rules R2, R5 and R31).
func (l *loop) settle(e scheduler.Settle) {
	j := l.jobs[e.Job]
	if j == nil || j.settling || j.plan.Root() != e.Root {
		return
	}
	storing := l.Cluster.Storing()
	if j.lacksSecondCopy() && len(storing) > 1 && time.Now().Before(j.shortage.retryAt) {
		return
	}

	j.settling = true
	parts, receipts := j.plan.Results(e.Parts)
	last, more := j.plan.Results(e.Last)
	maps.Copy(receipts, more)
	if !j.yielded && len(storing) > 1 && j.plan.IsReadFirst(l.id) {
		l.settleAfterReader(j, e, slices.Concat(parts, last))
		return
	}

	copies, turns, sheds := j.plan.Manifest.Copies, j.plan.Turns(e.Parts), false
	if j.lacksSecondCopy() && len(parts) > 1 { // third copies of some parts may take the space of the others' second
		copies = 2
		turns = evenTurns(parts)
		sheds = !j.shortage.hasShed
		j.shortage.hasShed = true
	}
	s := scheduler.NewSettlement(e.Job, parts, last, copies, l.Cluster.Alive(), storing)
	s.RankLast(l.Cluster.HolderRanking())
	s.TakeTurns(turns)
	s.SetPartSize(j.plan.ResultSize() / int64(len(e.Parts)))
	proposal, others := j.coordinator.Proposer().Propose(), l.Cluster.Others(j.coordinator.Stewards())
	l.background(func(ctx context.Context) func(time.Time) {
		if sheds {
			l.Replicas.Space.ReclaimFor(ctx, replica.Reclaim{Job: e.Job}, storing...)
		}
		isOpposed := l.propose(ctx, proposal, others)
		err := l.Cluster.Wire.Drive(ctx, s, l.Replicas.Asker(replica.Placement{Job: e.Job, Receipts: receipts, Class: protocol.SpaceCopy}))
		isAgreed := !isOpposed() && err == nil
		return func(now time.Time) { l.settled(now, j, e, s, isAgreed) }
	})
}

// settled ends a job whose settlement has succeeded. If it does not, the coordinator asks for another one.
func (l *loop) settled(now time.Time, j *job, e scheduler.Settle, s *scheduler.Settlement, isAgreed bool) {
	if l.members.isOutdated() { // the settlement may have ended because most nodes are gone
		l.refresh(now)
	}
	j.settling = false
	mayEnd := j.coordinator.Proposer().End(now)
	switch {
	case !isAgreed || l.open.byID[e.Job] != j:
	case s.Failed() != "":
		l.Logger.Info("the result does not have enough copies yet", "job", e.Job, "why", s.Failed())
		if s.Lost() {
			l.checkResults(scheduler.Check{Job: e.Job, Task: e.Parts[0], Deps: e.Parts})
			l.checkResults(scheduler.Check{Job: e.Job, Task: e.Last[0], Deps: e.Last})
		}
	case mayEnd:
		final := j.plan.FinalFact(s.Copies())
		hasSingleCopy := final.Copies == 1 && len(l.Cluster.Storing()) > 1
		if hasSingleCopy && !final.Voidable() && j.needsSecondCopy() {
			l.perform(now, j.awaitSecondCopy(now))
			return
		}
		l.publish(now, final)
	}
}

// settleAfterReader leaves the links to the command that reads a job's result, and then begins the settlement.
func (l *loop) settleAfterReader(j *job, e scheduler.Settle, result []protocol.CID) {
	j.yielded = true
	l.background(func(ctx context.Context) func(time.Time) {
		l.Replicas.Reads.AwaitEnd(ctx, result)
		return func(time.Time) {
			j.settling = false
			if l.open.byID[e.Job] == j {
				l.settle(e)
			}
		}
	})
}

// propose sends a proposal to some nodes. The result waits for their answers. A node that gives none does not oppose,
// and if it has another success, the job ends in a conflict.
func (d *deps) propose(ctx context.Context, q *protocol.Proposal, to []peer.ID) (isOpposed func() bool) {
	var wg sync.WaitGroup
	var opposed atomic.Bool
	for _, id := range to {
		wg.Go(func() {
			if a, _ := rpc.Ask(ctx, d.Cluster.Wire, id, protocol.ProposeCall, q, proposalWait); a != nil && a.Opposes {
				opposed.Store(true)
			}
		})
	}
	return func() bool {
		wg.Wait()
		return opposed.Load()
	}
}

// answerProposal stores the receipts of another coordinator's root, and says whether that may become final.
func (e *Engine) answerProposal(ctx context.Context, from peer.ID, q *protocol.Proposal) (*protocol.ProposalAnswer, error) {
	if err := verify.CheckRole(from, protocol.RoleStore, e.Cluster.Roles); err != nil {
		return nil, err
	}
	e.Receive(ctx, from, &protocol.Done{Job: q.Job, Receipts: q.Receipts})

	a := &protocol.ProposalAnswer{}
	e.withJob(ctx, q.Job, func(_ time.Time, j *job) {
		a.Opposes = j.coordinator.Proposer().Opposes(q.Root)
		if a.Opposes && j.ended {
			e.loop.send(from, &protocol.Done{Job: q.Job, Facts: j.plan.Ledger.Stated(protocol.Final)})
		}
	})
	return a, e.flush()
}
