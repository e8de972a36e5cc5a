package scheduler

import (
	"fmt"
	"slices"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

const (
	// speculateEvery is how often a coordinator looks for stragglers.
	speculateEvery = 250 * time.Millisecond
	// speculateShare is the share of a stage's tasks that may have a backup run at one time.
	// One backup run is always allowed.
	speculateShare = 0.05
	// fewLeft is the number of remaining tasks below which a stage is in its tail, where idle
	// slots back up any task that is clearly slower than the finished ones.
	fewLeft = 10
	// enoughSamples is the number of finished tasks needed to detect a straggler before the tail.
	enoughSamples = 20
	// minSoloTime is the minimum time that a task in the tail runs without a backup.
	minSoloTime = time.Second
	// concatStall is the time after which a concat task counts as stalled. Such a task only links
	// results, so its duration does not depend on the user's program or data.
	concatStall = 10 * time.Second
)

// speculator gives a second chance to claimed tasks that are slow or badly placed.
//
// Invariants:
//   - It offers or recalls only tasks that may run twice; see allowsBackups.
//   - It offers a backup run only if no ready task waits, and the task has no backup claim yet.
//   - A run with subtasks is never slow, because a second one would repeat them all.
type speculator struct {
	plan     *Plan
	history  *history
	took     runTimes
	cluster  *cluster
	claims   *claimTracker
	offers   *offerBook
	router   *router
	selector *selector
	assigner *assigner
	auction  *auction

	searched time.Time // the last search for stragglers
}

// speculate offers stragglers to a second node once no other task is left to offer (the backup
// tasks of Dean and Ghemawat, 2004). It covers workers that are slow but still send heartbeats. A
// worker that stops sending them loses its claims instead; see expire.
func (sp *speculator) speculate(now time.Time) []Effect {
	if now.Sub(sp.searched) < speculateEvery || len(sp.offers.open) > 0 {
		return nil
	}
	sp.searched = now
	if len(sp.assigner.free(1, skipNone)) > 0 {
		return nil
	}
	sp.abandonStuck(now)
	var out []Effect
	for _, k := range sp.stragglers(now) {
		if len(sp.offers.open) >= maxOffers || len(sp.assigner.throttle(now, []protocol.Key{k})) == 0 {
			break
		}
		c := sp.claims.primary.of[k]
		rule := sp.selector.roomRule(k.Stage)
		ask := sp.selector.candidates(now, k, slices.DeleteFunc(sp.plan.votes.eligible(k, sp.cluster.capable(k.Stage)), func(n Node) bool {
			return n.ID == c.by || slices.Contains(c.from, n.ID) || rule.room(&n) == 0
		}))
		if len(ask) == 0 {
			continue
		}
		why := fmt.Sprintf("it has run for %s; of the %d finished tasks of its stage, 95%% took less than %s",
			now.Sub(c.began).Round(time.Millisecond), sp.took[k.Stage].N, sp.took[k.Stage].quantile(0.95).Round(time.Millisecond))
		out = append(out, sp.offerBackup(now, k, ask, why)...)
	}
	return out
}

// offerBackup offers a second run of the claimed task k to some nodes.
func (sp *speculator) offerBackup(now time.Time, k protocol.Key, ask []Node, why string) []Effect {
	holder := sp.claims.primary.of[k].by
	sp.history.note(now, protocol.Event{Kind: protocol.EventSpeculate, Tasks: []protocol.Key{k}, Peer: holder, Text: why})
	noted := Noted{Job: sp.plan.Job, What: "slow task offered again", Task: k, Peer: holder, Why: why}
	return append([]Effect{noted}, sp.auction.open(now, []protocol.Key{k}, ask, holder)...)
}

// abandonStuck abandons a task's first run when its backup is also far too slow. Both may be stuck,
// and this makes room for another backup.
func (sp *speculator) abandonStuck(now time.Time) {
	for _, k := range sortedKeys(sp.claims.backup.of) {
		c := sp.claims.backup.of[k]
		if c.isParent || sp.claims.primary.of[k].isParent {
			continue
		}
		if limit, known := sp.stragglerLimit(k, true); known && c.running && now.Sub(c.began) >= 2*limit {
			sp.claims.abandonPrimary(k)
		}
	}
}

// stragglers returns the slow tasks that have no backup run yet, slowest first, up to the budget.
func (sp *speculator) stragglers(now time.Time) []protocol.Key {
	left, twice := map[int]int{}, map[int]int{}
	for k := range sp.claims.primary.of {
		left[k.Stage]++
	}
	for k := range sp.claims.backup.of {
		twice[k.Stage]++
	}
	idle := sp.selector.idleSlot()
	var out []protocol.Key
	for _, k := range sortedKeys(sp.claims.primary.of) {
		c := sp.claims.primary.of[k]
		_, second := sp.claims.backup.of[k]
		if !c.running || c.isParent || second || !sp.plan.mayBackUp(k) {
			continue
		}
		end := left[k.Stage] < fewLeft && idle
		if limit, known := sp.stragglerLimit(k, end); known && now.Sub(c.began) >= limit {
			out = append(out, k)
		}
	}
	slices.SortStableFunc(out, func(a, b protocol.Key) int {
		return sp.claims.primary.of[a].began.Compare(sp.claims.primary.of[b].began)
	})
	return slices.DeleteFunc(out, func(k protocol.Key) bool {
		budget := max(1, int(speculateShare*float64(sp.plan.Manifest.Stages[k.Stage].Tasks)))
		if left[k.Stage] < fewLeft && idle {
			budget = fewLeft
		}
		twice[k.Stage]++
		return twice[k.Stage] > budget
	})
}

// mayBackUp reports whether a second run of task k is allowed, still useful, and able to start.
func (p *Plan) mayBackUp(k protocol.Key) bool {
	return allowsBackups(p.Manifest, k.Stage) && !p.isDone(k) && p.ready(k)
}

// allowsBackups reports whether a stage's tasks may have backup runs. Shell commands and items often
// have side effects and differ widely in duration, so their job must opt in.
func allowsBackups(m *protocol.Manifest, stage int) bool {
	steps := m.Stages[stage].Steps
	ruledOut := !m.Traits().Hedged || m.Policy.NoBackups
	runsAlone := m.Policy.Once || m.Ranks.Nodes > 0
	if len(steps) > 0 && (ruledOut || runsAlone) {
		return false
	}
	commands := slices.ContainsFunc(steps, func(p protocol.Program) bool { return p.Errands })
	needsOptIn := commands || m.Items != 0
	return !needsOptIn || m.Policy.Speculate
}

// stragglerLimit returns the run time after which task k is a straggler. The argument tail means that
// few tasks are left and a slot is idle. If no task has finished to compare with, known is false and no
// task is a straggler.
//
// A task is slow only next to the others, for its size. The first to finish are the fastest, so they say
// little until they are half of the stage.
func (sp *speculator) stragglerLimit(k protocol.Key, tail bool) (limit time.Duration, known bool) {
	took, stage := &sp.took[k.Stage], &sp.plan.Manifest.Stages[k.Stage]
	median, high := took.quantile(0.5), took.quantile(0.95)
	limit = max(2*high, 3*median)
	switch {
	case took.N == 0:
		return concatStall, tail && stage.Kind == protocol.ConcatStage
	case !tail && took.N < enoughSamples:
		return protocol.MaxEstimate, true
	case tail && 2*sp.plan.done[k.Stage] >= stage.Tasks:
		limit = min(3*high/2, 3*median) // one slow task that has finished must not hide the others
	}

	limit = time.Duration(min(float64(limit)*sp.router.relativeSize(k), float64(protocol.MaxEstimate)))
	if tail {
		limit = max(limit, minSoloTime)
	}
	return limit, true
}
