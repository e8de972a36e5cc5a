package scheduler

import (
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// A laptop that returns with a success may leave again before its result is copied. If that success had stopped
// another run, the job would have neither. A stationary node therefore ignores such records from a portable one
// until it has the result. Repair brings that, and the records arrive again, so this is only a delayed message.

// Arrival examines the records of one message from a portable node.
type Arrival struct {
	steward *Steward
	now     time.Time
	from    peer.ID
	witness Witness
}

// Arriving returns the Arrival of a message from a peer, or nil if none of its records can be premature.
func (s *Steward) Arriving(now time.Time, from peer.ID, w Witness) *Arrival {
	portables := s.cluster.portables
	if !portables[from] || portables[s.self] || !s.plan.Ledger.merges || s.plan.Ended() != nil {
		return nil
	}
	return &Arrival{steward: s, now: now, from: from, witness: w}
}

// IsPrematureReceipt reports whether a receipt would stop a live run, although this node lacks its result.
func (a *Arrival) IsPrematureReceipt(r *protocol.Receipt) bool {
	outcome, isInline := r.Outcome(), r.Block != nil
	if !outcome.Portable || outcome.FailedItems > 0 || isInline {
		return false
	}
	return a.hasRival(r.Task, r.Worker) && !a.witness.Holds(r.Result)
}

// IsPrematureFact is like IsPrematureReceipt for a fact that ends the job with such a success.
func (a *Arrival) IsPrematureFact(f *protocol.Fact) bool {
	if f.Kind != protocol.Final || f.Verdict == nil || f.Verdict.Portable == 0 {
		return false
	}
	wouldStop := func(k protocol.Key) bool { return !f.Verdict.Failed.Has(k.Index) && a.hasRival(k, a.from) }
	running := slices.Concat(a.witness.Live(), sortedKeys(a.steward.claims.primary.of))
	return slices.ContainsFunc(running, wouldStop) && !a.witness.Holds(f.Root)
}

// hasRival reports whether task k is still running on another node than worker, and is still needed.
func (a *Arrival) hasRival(k protocol.Key, worker peer.ID) bool {
	plan := a.steward.plan
	if !plan.tasks.contains(k) || !plan.keepsLiveRuns(k) || plan.succeeded(k) {
		return false
	}
	if by, live := a.steward.rivals.liveRun(a.now, k); live && by != worker {
		return true
	}
	return slices.Contains(a.witness.Live(), k)
}
