package scheduler

import (
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/timing"
)

// commits checks I2 after a commit: as many live nodes as it reports hold the closure and the
// manifest. It excuses nodes that failed after they were last asked, which the coordinator cannot
// know, and nodes that have released the inputs because another coordinator was faster.
func (j *journal) commits(n *simNode, copies int, verified time.Time) {
	s, l := n.s, n.s.life
	excused := j.lossesSince(verified)
	for _, at := range l.drops {
		if !at.Before(verified) {
			excused++
		}
	}
	for _, root := range append(slices.Clone(l.closure), s.job) {
		held := 0
		s.each(up, func(x *simNode) {
			if x.disk.blocks[root] {
				held++
			}
		})
		if held+excused < copies {
			j.object("I2: node %s commits with %d copies, %d live nodes hold %s and %d have failed since they were asked",
				n.id, copies, held, root, excused)
		}
	}
	if most := min(s.m.Copies, len(s.live())); copies < 1 || s.class == "quiet submission" && copies < most {
		j.object("I2: node %s commits with %d copies, %d nodes live", n.id, copies, most)
	}
	if l.committed.IsZero() {
		l.committed, l.copies = s.now, copies
	}
	l.copies = min(l.copies, copies)
}

// drops checks I6, and with it R3 and R4, when a node drops a job's inputs. The job must be final,
// and as many nodes as possible must hold each block of the result with its receipt. It excuses
// nodes that failed while they were being asked, and a node whose own receipt contains a result that had all its copies.
func (j *journal) drops(n *simNode) {
	s := n.s
	end := n.plan.Ended()
	if end == nil {
		j.object("R4: node %s drops the inputs of a running job", n.id)
		return
	}
	containsRoot := func(r protocol.SignedReceipt) bool { // a node restores a lost block from such a receipt
		return r.Block != nil && opened[protocol.Receipt](s, r.Body).Result == end.Root
	}
	isHolder := end.Copies >= s.m.Copies && slices.ContainsFunc(n.disk.receipts, containsRoot)
	if end.Kind != protocol.Final || isHolder {
		return
	}
	for _, c := range slices.Concat(s.parts[end.Root], s.joins[end.Root]) {
		held := 0
		s.each(func(*simNode) bool { return true }, func(x *simNode) {
			if x.disk.blocks[c] && x.disk.vouches(s, c) {
				held++
			}
		})
		if excused := j.lossesSince(s.now.Add(-timing.ReplyTimeout)); held+excused < min(s.m.Copies, s.size) {
			j.object("I6 (R3): node %s drops the inputs while %d nodes hold %s of the result, %d should", n.id, held, c, min(s.m.Copies, s.size))
		}
	}
}

// lifeBegins checks that the job may still run when a task starts, and lifeGrows that it has not
// expired when a ledger grows (I9). Both tolerate the harmless clock skew.
func (n *simNode) lifeBegins() { n.lifeAt(n.mayRunUntil(), "starts a task") }
func (n *simNode) lifeGrows()  { n.lifeAt(n.s.m.KeepUntil, "takes a receipt") }

func (n *simNode) mayRunUntil() time.Time { return n.s.m.RunUntil }

func (n *simNode) lifeAt(until time.Time, what string) {
	if l := n.s.life; l != nil && n.honest() && n.s.now.After(until.Add(maxSkew)) {
		n.s.seen.object("I9 (R7): node %s %s %s after the job's deadline", n.id, what, n.s.now.Sub(until))
	}
}

// honest reports whether the node can be expected to know the time: its clock is right, or its
// peers have corrected it.
func (n *simNode) honest() bool { return n.offset.Abs() < maxSkew || n.clock.Offset() != 0 }

// checkLife checks the invariants at the end of a submitted job.
func (s *sim) checkLife() error {
	if err := s.checkReplicas(); err != nil {
		return err
	}
	l := s.life
	if l.given && l.committed.IsZero() {
		return fmt.Errorf("the submitter was told of a commit that did not happen")
	}
	if l.committed.IsZero() {
		return nil
	}
	if s.quick() && l.committed.Sub(l.began) > 5*timing.HedgeDelay {
		return fmt.Errorf("committed only %s after it was submitted, though only a node hung", l.committed.Sub(l.began))
	}
	return s.check() // includes I3: the job has ended successfully
}

// quick reports whether only a hung node can have delayed the commit.
func (s *sim) quick() bool { return s.class == "a node hangs" && s.size > 5 }

// checkReplicas checks that every node with a copy of a result also has its receipt (I5, R2). There
// are two exceptions: a worker's own result before the receipt is signed, and a node that has
// forgotten the job because wrong clocks made it appear expired.
func (s *sim) checkReplicas() error {
	results := map[protocol.CID][]peer.ID{} // with the workers that produced them
	for body := range s.seen.ran {
		r := opened[protocol.Receipt](s, []byte(body))
		results[r.Result] = append(results[r.Result], r.Worker)
	}
	var broken error
	s.each(up, func(n *simNode) {
		for c := range n.disk.blocks {
			if n.disk.forgot {
				return
			}
			if by, result := results[c]; result && !within(by, n.id) && !n.disk.vouches(s, c) {
				broken = fmt.Errorf("I5 (R2): node %s has a copy of a result without its receipt", n.id)
			}
		}
	})
	return broken
}

// checkForgotten checks that ten minutes after a job expires, no node has anything of it but blocks
// (I9).
func (s *sim) checkForgotten() error {
	var broken error
	s.each(up, func(n *simNode) {
		if n.honest() && (n.plan != nil || len(n.disk.receipts)+len(n.disk.facts) > 0) {
			broken = fmt.Errorf("I9 (R7): node %s remembers the job %s after its time", n.id, s.now.Sub(s.m.KeepUntil))
		}
	})
	return broken
}
