package scheduler

import (
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/timing"
)

// confirmWait is how long the active coordinator leaves the end of a job to its worker. A coordinator that hangs
// or has a full disk confirms nothing, and only a Settlement can put the copy elsewhere.
const confirmWait = time.Second

// confirmations ends a small job without a Settlement (rule R5). An inline result is part of its receipt, so a
// coordinator that has stored the receipt holds a copy, and confirms that in its Ack. When all coordinators have
// confirmed the root, the worker states that the job is final. For example, a call ends with Done, Ack and Done.
//
// Invariant: a node confirms a root only while all receipts in its ledger are from one worker. Two workers with
// different results can therefore never both be confirmed by the same coordinators.
type confirmations struct {
	plan    *Plan
	cluster *cluster
	role    *role

	since time.Time // when this node first found the root confirmable
	by    map[peer.ID]confirmation
}

type confirmation struct {
	root protocol.CID
	at   time.Time
}

// worker returns the only worker of a job whose whole result is inline and has no failure.
func (c *confirmations) worker() (id peer.ID, ok bool) {
	p := c.plan
	part, isOnly := p.onlyPart()
	if !isOnly || len(p.Ledger.signed) != 1 || p.Ended() != nil || p.Ledger.Epoch() > 0 {
		return "", false
	}
	if !p.complete() || !p.succeeded(part) || p.Ledger.refs[p.Root()].inline == 0 {
		return "", false
	}
	return p.Ledger.tasks.get(part).receipts[0].open.Worker, true
}

// suffice reports whether the confirmations of a worker's coordinators would meet rules R5 and R28, and whether all
// these nodes take part in them.
func (c *confirmations) suffice(worker peer.ID) bool {
	takesPart := func(id peer.ID) bool {
		n := findSorted(c.cluster.live, id)
		return n != nil && n.Stores() && !n.Guest && protocol.ByLabels(n.Has.Labels).Has(protocol.FeatureSmallJobs)
	}
	isStationary := func(id peer.ID) bool { return !c.cluster.portables[id] }
	lacksStationary := slices.ContainsFunc(c.cluster.storing, isStationary) && !slices.ContainsFunc(c.role.coordinators, isStationary)
	allTakePart := !slices.ContainsFunc(c.role.coordinators, func(id peer.ID) bool { return !takesPart(id) })
	return takesPart(worker) && allTakePart && !lacksStationary
}

// note records when the root was first confirmable.
func (c *confirmations) note(now time.Time) {
	if c.since.IsZero() {
		c.since = now
	}
}

// areAwaited reports whether the job's worker is about to state that the job is final.
func (c *confirmations) areAwaited(now time.Time) bool {
	worker, ok := c.worker()
	if !ok || !c.suffice(worker) {
		return false
	}
	c.note(now)
	return now.Sub(c.since) < confirmWait
}

// final returns the fact that ends the job, if this node is its worker and all coordinators have confirmed the root.
// An old confirmation does not count, because its node may have lost its disk since.
func (c *confirmations) final(now time.Time) []Effect {
	if len(c.by) == 0 {
		return nil
	}
	if worker, ok := c.worker(); !ok || worker != c.role.node || !c.suffice(worker) {
		return nil
	}
	for _, id := range c.role.coordinators {
		if got := c.by[id]; got.root != c.plan.Root() || now.Sub(got.at) >= timing.ReplyTimeout {
			return nil
		}
	}
	copies := min(len(c.role.coordinators), c.plan.Manifest.Copies)
	return []Effect{Record{Fact: c.plan.FinalFact(copies)}}
}

// Confirm returns the root that this node may confirm in an Ack, or the zero CID. The caller must have written
// the whole ledger to its store, and must not be draining.
func (s *Steward) Confirm(now time.Time) protocol.CID {
	if _, ok := s.confirmations.worker(); !ok || s.controller.outcome(now) != nil {
		return ""
	}
	s.confirmations.note(now)
	return s.plan.Root()
}

// Confirmed handles the root in an Ack, or the one that this node confirms of its own receipts.
func (s *Steward) Confirmed(now time.Time, by peer.ID, root protocol.CID) []Effect {
	c := s.confirmations
	if !root.Defined() || !slices.Contains(s.role.coordinators, by) {
		return nil
	}
	if c.by == nil {
		c.by = map[peer.ID]confirmation{}
	}
	c.by[by] = confirmation{root: root, at: now}
	return c.final(now)
}
