package scheduler

import (
	"cmp"
	"fmt"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

// idleDelay is how long no task must have run before a job is reported as waiting. There is always
// a short gap between two tasks.
const idleDelay = time.Second

// whyIdle returns the reason that none of the job's tasks is running and its cause, or "". Only the active
// coordinator knows it. The others return "", so that users never see conflicting reasons.
func (s *Steward) whyIdle(now time.Time) (string, protocol.Cause) {
	switch quiet := now.Sub(s.claims.ran) >= idleDelay && now.Sub(s.role.since) >= idleDelay; {
	case !s.role.acting || s.plan.Ended() != nil:
		return "", ""
	case s.waiting != "":
		return s.waiting, s.waitingCause
	case !quiet || s.service != nil:
		return "", ""
	}
	if running, queued := s.claims.held(); running > 0 {
		return "", ""
	} else if queued > 0 {
		return "its tasks are queued: their nodes are full with other work", protocol.CauseOther
	}
	keys := s.plan.Ready(1, s.plan.closed)
	if len(keys) == 0 {
		return "", "" // copies are being made
	}
	stage := &s.plan.Manifest.Stages[keys[0].Stage]
	if next := s.offers.lastAward.Add(s.plan.Manifest.Policy.Delay); len(stage.Steps) > 0 && next.After(now) {
		return fmt.Sprintf("it waits %s between tasks; the next one starts at %s", s.plan.Manifest.Policy.Delay, next.UTC().Format(time.RFC3339)), protocol.CauseOther
	}
	if why := s.shell.whyUnreachable(); why != "" {
		return why, protocol.CauseNoNode
	}
	if s.once.isBound(keys[0]) {
		_, chosen := s.once.narrowToChosen(keys, s.cluster.live)
		if len(chosen) == 0 {
			return fmt.Sprintf("node %s is offline or has restarted, and only it may run the next task of stage %q",
				s.once.chosen(keys[0]).ID, stage.Name), protocol.CauseNoNode
		}
		if why := whyPaused(chosen, s.plan.Manifest, keys[0].Stage); why != "" {
			return why, protocol.CauseNoNode
		}
	}
	if s.gang.id != 0 {
		return s.gang.whyQueued(), protocol.CauseOther
	}
	capable := s.cluster.capable(keys[0].Stage)
	if len(capable) == 0 {
		return s.cluster.whyNoNode(keys[0].Stage), protocol.CauseNoNode
	}
	asked := capable
	if s.once.isBound(keys[0]) { // the chosen node may have ceased to be capable
		_, asked = s.once.narrowToChosen(keys, s.cluster.live)
	}
	needs := NeedsOf(s.plan.Manifest, keys[0].Stage)
	reasons := Reasons(asked, func(n *Node) string {
		return cmp.Or(n.Can(needs), s.backoffs.refused[n.ID], s.space.reason(n.ID), s.auction.tickets.reason(n.ID))
	})
	if s.plan.Manifest.Policy.Script && s.auction.tickets.place() > 0 {
		return "queued; " + reasons, protocol.CauseOther
	}
	return fmt.Sprintf("no live node accepts tasks of stage %q now: %s", stage.Name, reasons), protocol.CauseNoNode
}

// lacksCapableNode reports whether no live node can run the next ready task.
func (s *Steward) lacksCapableNode() bool {
	next := s.plan.Ready(1, s.plan.closed)
	return len(next) > 0 && len(s.cluster.capable(next[0].Stage)) == 0
}
