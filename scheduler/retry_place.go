package scheduler

import (
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/failure"
	"github.com/meshnode/meshnode/scheduler/internal/member"
	"github.com/meshnode/meshnode/scheduler/internal/worker"
)

// This file applies the rulings on failed tasks to the choice of nodes, for every placer. Each rule is a preference:
// it never leaves a task with fewer nodes than it needs.

// admitted returns those of some capable nodes that may get task k now.
func (r *retries) admitted(now time.Time, k protocol.Key, nodes []Node) []Node {
	if len(r.plan.Ledger.facts.runs[k]) == 0 && r.blame.IsClear() {
		return nodes
	}
	ruling := r.rule(k)
	usable := r.usable(k, ruling)
	if now.Before(r.patientUntil(k, ruling, usable)) {
		usable = slices.DeleteFunc(usable, func(n Node) bool { return ruling.Tried[n.ID] })
	}
	isUsable := make(map[peer.ID]bool, len(usable))
	for i := range usable {
		isUsable[usable[i].ID] = true
	}
	return slices.DeleteFunc(slices.Clone(nodes), func(n Node) bool { return !isUsable[n.ID] })
}

// usable returns the capable nodes that task k does not avoid, whether or not it has failed on them.
func (r *retries) usable(k protocol.Key, ruling failure.Ruling) []Node {
	nodes := member.WithMemory(r.eligible(k), ruling.Memory)
	if len(nodes) < r.nodesNeeded(k) {
		nodes = r.eligible(k)
	}
	if len(r.plan.Manifest.Stages[k.Stage].Steps) == 0 {
		return nodes
	}

	if len(ruling.Tried) == 0 {
		return r.without(k, r.without(k, nodes, r.isBlamed), func(n Node) bool { return r.blame.Doubts(n.ID) })
	}
	unblamed := r.without(k, nodes, r.isBlamed)
	hasTriedAll := !slices.ContainsFunc(unblamed, func(n Node) bool { return !ruling.Tried[n.ID] })
	if hasTriedAll && !r.plan.Manifest.CountsAttempts() { // only another node's failure would end the task
		return nodes
	}
	return unblamed
}

func (r *retries) isBlamed(n Node) bool { return r.blame.Blames(n.ID) }

// without leaves out the matching nodes, unless too few of the others are able to run task k.
func (r *retries) without(k protocol.Key, nodes []Node, match func(Node) bool) []Node {
	others := slices.DeleteFunc(slices.Clone(nodes), match)
	able := 0
	for i := range others {
		if id := others[i].ID; r.space.reason(id) == "" && !r.unavailable[id] {
			able++
		}
	}
	if able < r.nodesNeeded(k) {
		return nodes
	}
	return others
}

// eligible returns the live nodes that could run task k. Ranks stay in the job's region.
func (r *retries) eligible(k protocol.Key) []Node {
	nodes := r.plan.votes.eligible(k, r.cluster.capable(k.Stage))
	if member.HasRanks(r.plan.Manifest, k.Stage) {
		return slices.DeleteFunc(nodes, func(n Node) bool { return n.Guest })
	}
	return nodes
}

func (r *retries) nodesNeeded(k protocol.Key) int {
	if member.HasRanks(r.plan.Manifest, k.Stage) {
		return r.plan.Manifest.Ranks.Nodes
	}
	return 1
}

// patientUntil returns until when task k waits for usable nodes on which it has not failed, or the zero time.
func (r *retries) patientUntil(k protocol.Key, ruling failure.Ruling, usable []Node) time.Time {
	untried := slices.DeleteFunc(slices.Clone(usable), func(n Node) bool { return ruling.Tried[n.ID] })
	if len(untried) < r.nodesNeeded(k) || len(untried) == len(usable) {
		return time.Time{}
	}

	since := r.failedAt[k]
	if ruling.Insists {
		for i := range untried {
			if worked := r.workedAt(untried[i].ID); worked.After(since) {
				since = worked
			}
		}
	}
	return since.Add(ruling.Patience)
}

// workedAt returns when a node was last known to work on the job.
func (r *retries) workedAt(id peer.ID) time.Time {
	for k := range r.claims.primary.by[id] {
		if heard := r.claims.heardAt(r.claims.primary.of[k]); heard.After(r.delivered[id]) {
			r.delivered[id] = heard
		}
	}
	return r.delivered[id]
}

// mustNotSteal returns the filter of the nodes that must not steal task k from a queue; see protocol.Turn.Voters. A
// broken node is always idle, and would take back whatever is sent elsewhere.
func (r *retries) mustNotSteal(ruling failure.Ruling) (filter uint64) {
	isCalm := len(ruling.Tried) == 0 && r.blame.IsClear()
	if isCalm || r.plan.Manifest.Level < protocol.LevelAttempts {
		return 0
	}
	for i := range r.cluster.live {
		if id := r.cluster.live[i].ID; ruling.Tried[id] || r.blame.Blames(id) || r.blame.Doubts(id) {
			filter |= worker.VoterFilter(id)
		}
	}
	return filter
}

// reason returns why the job avoids a node, or "".
func (r *retries) reason(id peer.ID) string {
	switch {
	case r.blame.Blames(id):
		return "a task of the job has failed there, and succeeded elsewhere"
	case r.blame.Doubts(id):
		return "many tasks of the job have failed there, and await their next attempts"
	}
	return ""
}

// whyWaiting explains that the job's next task awaits its next attempt. It says nothing in the last second of the
// wait, because a job with a reason may be ticked only that often.
func (r *retries) whyWaiting(now time.Time) wait {
	if len(r.failedAt) == 0 || !r.claims.empty() {
		return wait{}
	}
	next := r.plan.Ready(1, func(k protocol.Key) bool { return r.plan.closed(k) || r.dueAt(now, k).After(now) })
	if len(next) > 0 {
		return r.whyPatient(now, next[0])
	}

	first, soonest := r.nextAttempt(now)
	if soonest.Sub(now) <= RestEvery {
		return wait{}
	}
	return r.plan.awaitAttempt(first, r.rule(first).Spent, r.clock.at(soonest))
}

// whyPatient explains that task k waits for another node.
func (r *retries) whyPatient(now time.Time, k protocol.Key) wait {
	if r.awaitsVerdict(now, k) {
		return wait{fmt.Sprintf("task %s has failed, and the job fails soon unless other nodes return", k), protocol.CauseOther}
	}
	if r.leftovers[k].Sub(now) > RestEvery {
		return wait{fmt.Sprintf("task %s has failed, but a rank of an earlier attempt may still be running", k), protocol.CauseOther}
	}
	failedAt, hasFailed := r.failedAt[k]
	if !hasFailed || now.Sub(failedAt) < idleDelay || r.inputs[k].times > 0 {
		return wait{}
	}
	ruling := r.rule(k)
	until := r.patientUntil(k, ruling, r.usable(k, ruling))
	if until.Sub(now) <= RestEvery {
		return wait{}
	}
	text := fmt.Sprintf("task %s has failed, and waits until %s for room on another node", k, until.UTC().Format(time.RFC3339))
	return wait{text, protocol.CauseOther}
}
