package scheduler

import (
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// An early job runs before it is committed, so that no input has to cross the network first. Until the
// commit, only its submitter has the inputs, and only that node offers tasks (rule R23). The other
// coordinators follow the ledger from the start, and can take over once the job is committed. The
// submitter stays the first coordinator after the commit, so that the commit interrupts nothing. The
// exception is the portable submitter of a script; see followHandover.

const (
	// An early job runs for commitPayback times as long as the copy of its inputs would take, within these
	// bounds, before they are copied. A job that ends sooner is cheaper to submit again than to protect.
	commitPayback  = 4
	minCommitDelay = 10 * time.Second
	maxCommitDelay = 10 * time.Minute
	// cheapCommit is the longest copy that is made at once.
	cheapCommit = 50 * time.Millisecond
)

// CommitDelay returns how long to put off the commit of an early job that has so many bytes to copy
// to some of the nodes.
func CommitDelay(bytes int64, nodes []Node) time.Duration {
	rate := float64(assumedRate)
	for i := range nodes {
		rate = min(rate, rateOf(&nodes[i]))
	}
	copying := travelTime(float64(bytes), rate)
	if copying <= cheapCommit {
		return 0
	}
	return min(max(commitPayback*copying, minCommitDelay), maxCommitDelay)
}

// Uncommitted reports whether the job is early, and its ledger has no commit.
func (p *Plan) Uncommitted() bool {
	return p.Manifest.Early && p.Ledger.Fact(protocol.Committed) == nil
}

// mayOffer reports whether a coordinator may offer the job's tasks (rules R1 and R23).
func (p *Plan) mayOffer(coordinator peer.ID) bool {
	if p.Uncommitted() {
		mayLead := coordinator == p.Manifest.Submitter || p.onlyJoinRemains()
		return mayLead && p.Ledger.Fact(protocol.Started) != nil
	}
	return p.Ledger.Fact(protocol.Committed) != nil
}

// onlyJoinRemains reports whether the job is a single script that has its report. The remaining task needs no input
// from the submitter.
func (p *Plan) onlyJoinRemains() bool {
	return p.traits.Scripts && p.Manifest.Stages[0].Tasks == 1 && p.available(protocol.Key{})
}

// followHandover passes a script from its portable submitter to the ranked coordinators, once it is committed. The
// new coordinator need not collect claims if it knows that the only task has begun.
func (s *Steward) followHandover(now time.Time) []Effect {
	if !s.cluster.submitterYields() || slices.Equal(s.role.coordinators, s.cluster.coordinators()) {
		return nil
	}
	wasActing := s.role.acting
	s.role.setCoordinators(now, s.cluster.coordinators())
	out := s.updateRole(now)

	only := protocol.Key{}
	hasBegun := s.plan.isDone(only) || s.claims.isClaimed(only)
	tookOver := s.role.acting && !wasActing
	if tookOver && hasBegun && s.plan.Manifest.Stages[0].Tasks == 1 {
		s.role.skipTakeover(now)
	}
	return out
}

// minReadFirst is the size of the smallest result whose copies would noticeably delay its reader.
const minReadFirst = 32 << 20

// IsReadFirst reports whether a coordinator should let the submitter's command read the job's result before
// the settlement copies it.
func (p *Plan) IsReadFirst(coordinator peer.ID) bool {
	m := p.Manifest
	isAwaitedHere := m.Early && m.Submitter == coordinator
	awaitsCopies := Repeatable(m) && m.Copies > 1
	return isAwaitedHere && awaitsCopies && p.ResultSize() >= minReadFirst
}

// awaitingSubmitter explains why another coordinator does not run an uncommitted job.
func (p *Plan) awaitingSubmitter() string {
	return fmt.Sprintf("its submitter, node %s, went offline before the job's inputs or result were copied, and some of its tasks may have run; "+
		"the job continues if that node reconnects, and may fail if it was killed; you can also cancel the job and submit it again", p.Manifest.Submitter)
}

// InputUse says what a job's inputs may still be needed for.
type InputUse int

const (
	// InputsUnused means that the job has ended, and has nothing to retry.
	InputsUnused InputUse = iota
	// InputsSpare means that the job has succeeded, but a part of its result could still be lost.
	InputsSpare
	// InputsNeeded means that tasks remain, or that commands or items have failed so far.
	InputsNeeded
	// InputsForRetry means that the job has ended, and has commands or items to retry, or a script.
	InputsForRetry
)

// NeedCopies reports whether the inputs are worth copying.
func (u InputUse) NeedCopies() bool { return u == InputsNeeded || u == InputsForRetry }

// InputUse returns the current use of the job's inputs. An early job is committed only while they are
// needed, so one that succeeds quickly copies nothing but its result. A script always needs them, because
// its directory can be rebuilt even after a success.
func (p *Plan) InputUse() InputUse {
	if p.Ledger.Fact(protocol.Removed) != nil {
		return InputsUnused
	}
	retryable := isRetryable(p.Manifest)
	if end := p.Ended(); end != nil {
		workRemains := p.failedCommands > 0 || end.Kind != protocol.Final
		if retryable && workRemains || p.traits.Scripts {
			return InputsForRetry
		}
		return InputsUnused
	}
	mayBeRetried := retryable && p.failedCommands > 0
	if p.complete() && !mayBeRetried && !p.traits.Scripts {
		return InputsSpare
	}
	return InputsNeeded
}

// isRetryable reports whether a new job can run the part of a job that has failed.
func isRetryable(m *protocol.Manifest) bool { return m.Items > 0 || m.RunsCommands() }
