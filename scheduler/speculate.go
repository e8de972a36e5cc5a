package scheduler

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

const (
	// speculateEvery is how often a coordinator looks for stragglers.
	speculateEvery = 250 * time.Millisecond
	// speculateShare is the share of a stage's tasks that may have a backup run at one time.
	// One backup run is always allowed.
	speculateShare = 0.05
	// fewLeft is the number of remaining tasks below which a stage is in its tail, where idle
	// slots back up any task that is slower than most.
	fewLeft = 10
	// enoughSamples is the number of finished tasks needed to detect a straggler before the tail.
	enoughSamples = 20
	// minSoloTime is the minimum time that a task in the tail runs without a backup.
	minSoloTime = time.Second
	// concatStall is the time after which a concat task counts as stalled. Such a task only links
	// results, so its duration does not depend on the user's program or data.
	concatStall = 10 * time.Second
)

// speculate offers stragglers to a second node once no other task is left to offer (the backup
// tasks of Dean and Ghemawat, 2004). It covers workers that are slow but still send heartbeats. A
// worker that stops sending them loses its claims instead; see expire.
func (s *Steward) speculate(now time.Time) []Effect {
	if now.Sub(s.speculated) < speculateEvery || len(s.offers) > 0 {
		return nil
	}
	s.speculated = now
	if len(s.plan.Ready(1, s.taken)) > 0 {
		return nil
	}
	s.abandonStuck(now)
	var out []Effect
	for _, k := range s.stragglers(now) {
		if len(s.offers) >= maxOffers || len(s.throttle(now, []protocol.Key{k})) == 0 {
			break
		}
		c := s.claims.of[k]
		ask := s.candidates(now, k, slices.DeleteFunc(s.plan.eligible(k, s.capable(k.Stage)), func(n Node) bool {
			return n.ID == c.by || slices.Contains(c.from, n.ID)
		}))
		if len(ask) == 0 {
			continue
		}
		why := fmt.Sprintf("it has run for %s; of the %d finished tasks of its stage, 95%% took less than %s",
			now.Sub(c.began).Round(time.Millisecond), s.took[k.Stage].n, s.took[k.Stage].quantile(0.95).Round(time.Millisecond))
		out = append(out, offerBackup(s, now, k, ask, why)...)
	}
	return out
}

// offerBackup offers a second run of the claimed task k to some nodes.
func offerBackup(s *Steward, now time.Time, k protocol.Key, ask []Node, why string) []Effect {
	holder := s.claims.of[k].by
	s.history.note(now, protocol.Event{Kind: protocol.EventSpeculate, Tasks: []protocol.Key{k}, Peer: holder, Text: why})
	noted := Noted{Job: s.plan.Job, What: "slow task offered again", Task: k, Peer: holder, Why: why}
	return append([]Effect{noted}, s.open(now, []protocol.Key{k}, ask, holder)...)
}

// abandonStuck abandons a task's first run when its backup is also far too slow. Both may be stuck,
// and this makes room for another backup.
func (s *Steward) abandonStuck(now time.Time) {
	for _, k := range sortedKeys(s.backups.of) {
		c := s.backups.of[k]
		if limit, known := s.stragglerLimit(k.Stage, true); known && c.running && now.Sub(c.began) >= 2*limit {
			c.from = append(first(maxHolders, s.claims.of[k].from), s.claims.of[k].by)
			s.claims.set(k, c)
			s.backups.drop(k)
		}
	}
}

// stragglers returns the slow tasks that have no backup run yet, slowest first, up to the budget.
func (s *Steward) stragglers(now time.Time) []protocol.Key {
	left, twice := map[int]int{}, map[int]int{}
	for k := range s.claims.of {
		left[k.Stage]++
	}
	for k := range s.backups.of {
		twice[k.Stage]++
	}
	idle := s.idleSlot()
	var out []protocol.Key
	for _, k := range sortedKeys(s.claims.of) {
		c := s.claims.of[k]
		_, second := s.backups.of[k]
		if !c.running || second || !s.plan.mayBackUp(k) {
			continue
		}
		end := left[k.Stage] < fewLeft && idle
		if limit, known := s.stragglerLimit(k.Stage, end); known && now.Sub(c.began) >= limit {
			out = append(out, k)
		}
	}
	slices.SortStableFunc(out, func(a, b protocol.Key) int { return s.claims.of[a].began.Compare(s.claims.of[b].began) })
	return slices.DeleteFunc(out, func(k protocol.Key) bool {
		budget := max(1, int(speculateShare*float64(s.plan.Manifest.Stages[k.Stage].Tasks)))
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
	commands := slices.ContainsFunc(m.Stages[stage].Steps, func(p protocol.Program) bool { return p.Errands })
	if m.Policy.NoBackups && len(m.Stages[stage].Steps) > 0 {
		return false
	}
	if isOnce(m, stage) {
		return false
	}
	needsOptIn := commands || m.Items != 0
	return !needsOptIn || m.Policy.Speculate
}

// stragglerLimit returns the run time after which a task of the stage is a straggler. The argument
// tail means that few tasks are left and a slot is idle. If no task has finished to compare with,
// known is false and no task is a straggler.
func (s *Steward) stragglerLimit(stage int, tail bool) (limit time.Duration, known bool) {
	took := &s.took[stage]
	slow := max(2*took.quantile(0.95), 3*took.quantile(0.5))
	switch {
	case took.n == 0:
		return concatStall, tail && s.plan.Manifest.Stages[stage].Kind == protocol.ConcatStage
	case tail:
		return max(minSoloTime, min(slow, 3*took.quantile(0.5)/2)), true
	case took.n < enoughSamples:
		return protocol.MaxEstimate, true
	}
	return slow, true
}

// idleSlot reports whether some node has a free slot, according to both the claims and its reported
// load.
func (s *Steward) idleSlot() bool {
	held := s.claimed()
	return slices.ContainsFunc(s.nodes, func(n Node) bool {
		takesWork := !n.NoWork && !n.Draining && !n.Paused
		return takesWork && max(n.Load, held[n.ID]) < n.Slots
	})
}

// release tells the nodes that still hold a finished task that they need not run it.
func (s *Steward) release(now time.Time, r *protocol.Receipt) []Effect {
	if !s.acting || !s.plan.isDone(r.Task) {
		return nil
	}
	var out []Effect
	for _, c := range []claim{s.claims.of[r.Task], s.backups.of[r.Task]} {
		if c.by == "" || c.by == r.Worker {
			continue
		}
		s.history.note(now, protocol.Event{Kind: protocol.EventReleased, Tasks: []protocol.Key{r.Task}, Peer: c.by})
		out = append(out, Send{To: c.by, Message: &protocol.Release{Job: s.plan.Job, Tasks: []protocol.Key{r.Task}}})
	}
	return out
}

// pace is, for each node, a moving average of the ratio of actual to predicted time.
type pace map[peer.ID]float64

const (
	// paceWeight is the weight of the latest task in that average.
	paceWeight = 0.2
	// paceBound is the largest factor by which a node is assumed to be slower or faster than it
	// predicts.
	paceBound = 4.0
)

func (p pace) note(id peer.ID, predicted, actual time.Duration) {
	if predicted < time.Millisecond {
		return
	}
	ratio := min(max(float64(actual)/float64(predicted), 1/paceBound), paceBound)
	p[id] = (1-paceWeight)*p.of(id) + paceWeight*ratio
}

func (p pace) of(id peer.ID) float64 { return cmp.Or(p[id], 1) }
