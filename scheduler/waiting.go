package scheduler

import (
	"cmp"
	"fmt"
	"time"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/member"
)

// idleDelay is how long no task must have run before a job is reported as waiting. There is always
// a short gap between two tasks.
const idleDelay = time.Second

// whyIdle returns the reason that none of the job's tasks is running. Only the active coordinator gives one, so
// that users never see conflicting reasons.
func (s *Steward) whyIdle(now time.Time) wait {
	switch quiet := now.Sub(s.claims.ran) >= idleDelay && now.Sub(s.role.since) >= idleDelay; {
	case !s.role.acting || s.plan.Ended() != nil:
		return wait{}
	case s.waiting.text != "":
		return s.waiting
	case !quiet:
		return wait{}
	}
	return s.placer.whyIdle(now)
}

func (a *auction) whyIdle(now time.Time) wait { return a.explainIdle(now, a.whyUnplaced) }

// explainIdle is whyIdle with another explanation of why the next task has found no node.
func (a *auction) explainIdle(now time.Time, whyUnplaced func(next protocol.Key) wait) wait {
	switch running, queued := a.claims.held(); {
	case running > 0:
		return wait{}
	case a.claims.awaitsPreemption():
		return wait{"its tasks are queued until preemptible tasks have stopped, which can take their --grace", protocol.CauseOther}
	case queued > 0:
		return wait{"its tasks are queued: their nodes are full with other work", protocol.CauseOther}
	}
	keys := a.plan.Ready(1, a.plan.closed)
	if len(keys) == 0 {
		return wait{} // copies are being made
	}

	delay := a.plan.Manifest.Policy.Delay
	runsPrograms := len(a.plan.Manifest.Stages[keys[0].Stage].Steps) > 0
	if next := a.offers.lastAward.Add(delay); runsPrograms && next.After(now) {
		text := fmt.Sprintf("it waits %s between tasks; the next one starts at %s", delay, next.UTC().Format(time.RFC3339))
		return wait{text, protocol.CauseOther}
	}
	return whyUnplaced(keys[0])
}

func (a *auction) whyUnplaced(next protocol.Key) wait {
	return a.whyRefused(next.Stage, a.cluster.capable(next.Stage))
}

// whyRefused explains why the nodes that are asked for a stage's tasks take none.
func (a *auction) whyRefused(stage int, asked []Node) wait {
	if len(a.cluster.sharedCapable(stage)) == 0 {
		return wait{a.cluster.whyNoNode(stage), protocol.CauseNoNode}
	}
	needs := NeedsOf(a.plan.Manifest, stage)
	reasons := Reasons(asked, func(n *Node) string {
		why := cmp.Or(n.Can(needs), a.whyDeclined(n.ID), n.Assess(needs).Reason)
		if _, hadNoRoom := a.backoffs.askAfter[n.ID]; hadNoRoom {
			return cmp.Or(why, member.FullReason)
		}
		return cmp.Or(why, "it has not answered yet")
	})
	if a.tickets.place() > 0 {
		return wait{"queued; " + reasons, protocol.CauseOther}
	}
	text := fmt.Sprintf("no live node accepts tasks of %s now: %s", member.StageSubject(a.plan.Manifest, stage), reasons)
	return wait{text, protocol.CauseNoNode}
}

// lacksCapableNode reports whether no live node can run the next ready task.
func (a *auction) lacksCapableNode() bool {
	next := a.plan.Ready(1, a.plan.closed)
	return len(next) > 0 && len(a.cluster.sharedCapable(next[0].Stage)) == 0
}
