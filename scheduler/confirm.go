package scheduler

import (
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/timing"
)

const (
	// confirmWait is how long the active coordinator leaves the end of a job to its worker. A coordinator that hangs
	// or has a full disk confirms nothing, and only a Settlement can put the copy elsewhere.
	confirmWait = time.Second
	// confirmTTL is how long after its receipt a worker may rely on confirmations. By then their nodes may have lost
	// their disks, or have received a better result.
	confirmTTL = timing.ReplyTimeout
)

// confirmations ends a small job without a Settlement (rule R5). An inline result is part of its receipt, so a
// coordinator that has stored the receipt holds a copy, and confirms that in its Ack. When all coordinators have
// confirmed the root, the worker states that the job is final. For example, a call ends with Done, Ack and Done.
//
// Two runs of a task may have different results, and only one should become final. Invariants:
//   - A node confirms a root only while all receipts in its ledger are from one worker. Two workers can therefore never
//     both be confirmed by the same coordinators.
//   - A node that may have confirmed a root settles no other until that confirmation has expired, and a Final fact that
//     rests on it has had confirmWait to arrive.
type confirmations struct {
	plan    *Plan
	cluster *cluster
	role    *role

	root  protocol.CID // the first one that was confirmable here
	since time.Time    // when it was
	by    map[peer.ID]protocol.CID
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
		return n != nil && n.Stores() && !n.Guest
	}
	isStationary := func(id peer.ID) bool { return !c.cluster.portables[id] }
	lacksStationary := slices.ContainsFunc(c.cluster.storing, isStationary) && !slices.ContainsFunc(c.role.coordinators, isStationary)
	allTakePart := !slices.ContainsFunc(c.role.coordinators, func(id peer.ID) bool { return !takesPart(id) })
	return takesPart(worker) && allTakePart && !lacksStationary
}

// confirmable returns the worker if the job's root may be confirmed. It remembers the first such root.
func (c *confirmations) confirmable(now time.Time) (worker peer.ID, ok bool) {
	worker, ok = c.worker()
	if ok && c.since.IsZero() {
		c.root = c.plan.Root()
		c.since = now
	}
	return worker, ok && c.root == c.plan.Root()
}

// areAwaited reports whether a worker may be about to state that the job is final.
func (c *confirmations) areAwaited(now time.Time) bool {
	worker, ok := c.confirmable(now)
	if c.root.Defined() && c.root != c.plan.Root() {
		return now.Sub(c.since) < confirmTTL+confirmWait
	}
	return ok && c.suffice(worker) && now.Sub(c.since) < confirmWait
}

// add records a confirmation. It returns the fact that ends the job, if this node is its worker and all coordinators
// have now confirmed the root.
func (c *confirmations) add(now time.Time, by peer.ID, root protocol.CID) []Effect {
	worker, ok := c.confirmable(now)
	if !ok || worker != c.role.node || now.Sub(c.since) >= confirmTTL {
		return nil
	}
	if c.by == nil {
		c.by = map[peer.ID]protocol.CID{}
	}
	if root.Defined() {
		c.by[by] = root
	}

	isMissing := func(id peer.ID) bool { return c.by[id] != c.root }
	if slices.ContainsFunc(c.role.coordinators, isMissing) || !c.suffice(worker) {
		return nil
	}
	copies := min(len(c.role.coordinators), c.plan.Manifest.Copies)
	return []Effect{Record{Fact: c.plan.FinalFact(copies)}}
}

// Confirm returns the root that this node may confirm in an Ack, or the zero CID. The caller must have written
// the whole ledger to its store, and must not be draining.
func (s *Steward) Confirm(now time.Time) protocol.CID {
	if _, ok := s.confirmations.confirmable(now); !ok || s.controller.outcome(now) != nil || s.absence.isOutnumbered(now) {
		return ""
	}
	return s.plan.Root()
}

// Confirmed handles the root in an Ack, which may be zero. A worker also calls it with the result of its own Confirm,
// as soon as it has added its receipts.
func (s *Steward) Confirmed(now time.Time, by peer.ID, root protocol.CID) []Effect {
	if s.absence.isOutnumbered(now) {
		return nil
	}
	return s.confirmations.add(now, by, root)
}
