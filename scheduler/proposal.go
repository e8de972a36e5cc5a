package scheduler

import (
	"slices"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

// Two coordinators may be active at once, and may have different roots. Each therefore proposes its root to the others
// during its Settlement, and states that the job is final only if none has opposed (rule R31).
//
// Of two coordinators that reach each other, at most one goes on. The later proposal arrives either after the earlier
// one's Final fact, or while both are open, and then the lower root wins on both nodes.

// proposedReceipts is the number of a job's last tasks whose receipts a proposal carries. That is all of a job with
// one task, so another coordinator would not run it again if this one failed right after its end.
const proposedReceipts = 2

// proposal is the end that this node is about to state. It is zero before Propose, and after a better one has won.
type proposal struct {
	root  protocol.CID
	epoch int
}

// Proposer is the part of a coordinator that agrees on the job's end with the others.
type Proposer struct{ steward *Steward }

// Proposer returns that part of the coordinator.
func (s *Steward) Proposer() Proposer { return Proposer{s} }

// Propose returns the request for the job's other coordinators. The job must be complete.
func (pr Proposer) Propose() *protocol.Proposal {
	s := pr.steward
	p := s.plan
	s.proposal = proposal{root: p.Root(), epoch: p.Ledger.Epoch()}

	q := &protocol.Proposal{Job: p.Job, Root: p.Root()}
	joins := p.Joins()
	for _, k := range joins[max(0, len(joins)-proposedReceipts):] {
		results, receipts := p.Results([]protocol.Key{k})
		for _, result := range results {
			q.Receipts = append(q.Receipts, receipts[result])
		}
	}
	return q
}

// Opposes answers another coordinator's proposal. If the job has ended here, the caller must send its Final facts too.
func (pr Proposer) Opposes(root protocol.CID) bool {
	s := pr.steward
	if final := s.plan.Ledger.Fact(protocol.Final); final != nil && !final.Voidable() {
		return !slices.ContainsFunc(s.plan.Ledger.facts.job[protocol.Final], func(f statement) bool { return f.open.Root == root })
	}
	if root < s.proposal.root {
		s.proposal = proposal{}
	}
	return s.proposal.root.Defined() && s.proposal.root != root
}

// End reports whether this node may state that the job is final, provided that its Settlement has succeeded
// and no coordinator has opposed. If not, a later Tick starts again.
func (pr Proposer) End(now time.Time) bool {
	s := pr.steward
	proposed := s.proposal
	s.proposal = proposal{}
	isCurrent := proposed == proposal{root: s.plan.Root(), epoch: s.plan.Ledger.Epoch()}
	isHeld := s.role.awaitsHeirs || s.absence.isOutnumbered(now)
	return proposed.root.Defined() && isCurrent && !isHeld
}
