package scheduler

import (
	"time"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/lists"
	"github.com/meshnode/meshnode/scheduler/internal/worker"
)

// assigner holds the steps that all placers share: it knows which tasks are free, enforces the job's limits on
// starts, and turns a bid into claims and an award.
type assigner struct {
	plan    *Plan
	role    *role
	history *history
	took    runTimes
	cluster *cluster
	claims  *claimTracker
	offers  *offerBook
	retries *retries
	router  *router
}

// taken reports whether task k is claimed or offered.
func (a *assigner) taken(k protocol.Key) bool {
	_, held := a.claims.primary.of[k]
	return held || a.offers.has(k)
}

// free returns up to limit ready tasks of one stage that are neither taken nor skipped.
func (a *assigner) free(limit int, skip func(protocol.Key) bool) []protocol.Key {
	return a.plan.readyExcept(a.claims.primary.tasks, limit, func(k protocol.Key) bool { return a.taken(k) || skip(k) })
}

// skipNone is the argument of free that selects all free tasks.
func skipNone(protocol.Key) bool { return false }

// throttle returns those ready tasks of one stage that may be offered now. It enforces the job's
// concurrency limit, and offers one task at a time if the job requests a delay between tasks. It
// applies only to tasks that run programs. Two active coordinators, or a worker whose heartbeats
// are lost, may briefly exceed the limit.
func (a *assigner) throttle(now time.Time, keys []protocol.Key) []protocol.Key {
	p := &a.plan.Manifest.Policy
	if len(keys) == 0 || len(a.plan.Manifest.Stages[keys[0].Stage].Steps) == 0 {
		return keys
	}
	if p.Delay > 0 {
		if now.Sub(a.offers.lastAward) < p.Delay || len(a.offers.open) > 0 {
			return nil
		}
		keys = keys[:1]
	}
	if p.AtOnce > 0 {
		keys = lists.First(max(0, p.AtOnce-a.busy()), keys)
	}
	return keys
}

// busy counts the claimed or offered tasks that run programs.
func (a *assigner) busy() int {
	n := 0
	program := func(k protocol.Key) {
		if len(a.plan.Manifest.Stages[k.Stage].Steps) > 0 {
			n++
		}
	}
	for k := range a.claims.primary.of {
		if !a.plan.isDone(k) {
			program(k)
		}
	}
	for k := range a.claims.backup.of {
		program(k)
	}
	for _, o := range a.offers.open {
		for _, k := range o.keys {
			program(k)
		}
	}
	return n
}

// assign records a bidder's claims, which are based on c, and returns the award to send to it.
func (a *assigner) assign(now time.Time, o *offer, h *bidder, keys []protocol.Key, c claim) *protocol.Award {
	stage := o.keys[0].Stage
	award := &protocol.Award{Job: a.plan.Job, Turn: a.turnFor(o.keys[0])}
	if len(keys) == 0 {
		return award
	}
	a.offers.lastAward = now
	award.Turn.Voters |= worker.VoterFilter(a.plan.votes.voters[keys[0]]...)
	if !c.moved {
		award.Turn.Transfer = c.transfer
	}
	if a.plan.Manifest.Stages[stage].IsSource() { // all tasks read the same table of splits
		award.Common = a.inputs(keys[0])
	}
	award.Tasks = make([]protocol.Awarded, len(keys))
	for i, k := range keys {
		award.Tasks[i].Task = k
		if award.Common == nil {
			award.Tasks[i].Inputs = a.inputs(k)
		}
		c.predicted = h.ends[i]
		c.preempts = h.preempts
		a.claims.awarded(now, k, c, o.backupFor != "")
	}
	a.history.note(now, protocol.Event{Kind: protocol.EventAwarded, Tasks: keys, Peer: h.id})
	h.why.Tasks = keys
	if h.why.Kind != "" && o.backupFor == "" {
		a.history.note(now, h.why)
	}
	return award
}

// turnFor returns the queueing parameters for an offer that begins with task k. A task that has failed
// has an offer of its own.
func (a *assigner) turnFor(k protocol.Key) protocol.Turn {
	t := TurnOf(a.plan.Manifest, k.Stage, a.took[k.Stage].Mean())
	ruling := a.retries.rule(k)
	t.Memory = max(t.Memory, ruling.Memory)
	t.Failed, t.MayMove = ruling.Spent, ruling.MayMove
	t.Alone = ruling.Alone
	t.Voters = a.retries.mustNotSteal(ruling)
	return t
}

// TurnOf returns the parameters that determine the position of a stage's tasks in a worker's queue.
// The estimate is the expected run time of one task.
func TurnOf(m *protocol.Manifest, stage int, estimate time.Duration) protocol.Turn {
	needs := NeedsOf(m, stage)
	t := protocol.Turn{
		Submitter: m.Submitter, Queue: m.Policy.Queue, Priority: m.Policy.Priority, Preemptible: m.Preemptible(),
		Estimate: min(estimate, protocol.MaxEstimate), Cores: needs.Cores, Memory: needs.Memory,
		InProcess: m.Stages[stage].InProcess(), Depth: m.Origin.Depth,
	}
	if needs.Script {
		t.Script = true
		t.Submitted = earliestStart(m)
		t.Limit = m.Policy.TimeLimit
	}
	return t
}

// earliestStart returns the time from which a job counts as waiting: its submission, or else its start time.
func earliestStart(m *protocol.Manifest) time.Time {
	if m.Schedule.Begin.After(m.Created) {
		return m.Schedule.Begin
	}
	return m.Created
}

// inputs returns the inputs of task k and their holders.
func (a *assigner) inputs(k protocol.Key) []protocol.Input {
	inputs := a.plan.Inputs(k, a.role.coordinators)
	if a.plan.Manifest.Stages[k.Stage].IsSource() {
		inputs[0].Holders = lists.First(maxHolders, a.router.split(k).Holders)
	}
	return inputs
}
