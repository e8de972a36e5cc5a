package scheduler

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

// mergeTime is how long the sides of a partition may take to merge after they have met.
const mergeTime = 10 * time.Second

func (l *simLab) noteArrival(n *simNode) {
	l.lonely[n.id], l.arrived[n.id] = true, n.s.now
}

// watch follows who can reach whom, and checks I19: soon after all nodes have met, no task has two runs.
func (l *simLab) watch(s *sim) {
	whole := true
	for _, n := range s.nodes {
		reachesStationary := false
		for _, other := range s.nodes {
			talks := n.up && !n.hung() && s.talks(n.id, other.id)
			whole = whole && talks
			reachesStationary = reachesStationary || talks && !other.portable
			if talks && other != n {
				delete(l.lonely, n.id)
			}
		}
		if reachesStationary || l.stationary == 0 {
			delete(l.apart, n.id)
		} else {
			l.apart[n.id] = cmp.Or(l.apart[n.id], s.now)
		}
	}
	l.whole = cmp.Or(l.whole, s.now)
	if !whole {
		l.whole = time.Time{}
	}

	running := map[protocol.Key]*labRun{}
	for _, r := range l.runs {
		if !s.m.Merges() || s.m.Access.Shell || !l.merged(s) || !r.isLive() || s.now.Sub(r.began) < mergeTime {
			continue
		}
		if other := running[r.task]; other != nil {
			s.seen.object("I19: nodes %d and %d both run task %s", other.node.index, r.node.index, r.task)
		}
		running[r.task] = r
	}
	s.after(200*time.Millisecond, func() { l.watch(s) })
}

// merged reports whether all nodes have been connected for mergeTime.
func (l *simLab) merged(s *sim) bool { return !l.whole.IsZero() && s.now.Sub(l.whole) >= mergeTime }

// checkStop checks I18: a run is stopped only for a success, or for a run that ranks before it.
func (l *simLab) checkStop(r *labRun) {
	s := r.node.s
	if !s.m.Merges() || s.seen.cancelled || !l.successes[r.task].IsZero() {
		return
	}
	if notHeardOf := s.now.Sub(r.began) < 4*protocol.PingEvery; notHeardOf && !s.m.Policy.Script {
		return // the coordinator takes it for queued
	}
	tolerance := time.Second
	if s.skew {
		tolerance += time.Minute + s.now.Sub(s.start)/100
	}
	for _, other := range l.runs {
		wasLive := other.isLive() || s.now.Sub(other.stopped) < 2*protocol.ClaimTTL
		fellAsleep := other.node.hung() || s.now.Sub(other.since) < 2*protocol.ClaimTTL // since its last heartbeat
		ranksBefore := other.since.Before(r.since.Add(tolerance)) || fellAsleep && other.began.Before(r.since.Add(tolerance))
		if other == r || other.task != r.task {
			continue
		}
		if wasLive && ranksBefore || other.outcome == succeeds && other.finished == nil && l.hasResult(other) {
			return
		}
	}
	s.seen.object("I18: at %s, node %d stops the best run of task %s, which began at %s:%s",
		s.now.Sub(s.start), r.node.index, r.task, r.began.Sub(s.start), s.describe())
}

func (l *simLab) hasResult(r *labRun) bool {
	for _, made := range l.made {
		if made == r {
			return true
		}
	}
	return false
}

// speaksAlone returns the invariant that a node would break if it decided anything now, or "".
func (l *simLab) speaksAlone(n *simNode) string {
	s := n.s
	if onlyHere := len(s.m.Require.Nodes) > 0; onlyHere || n.plan.takenOver() && n.portable {
		return ""
	}
	if since, apart := l.apart[n.id]; apart && n.portable {
		if d := s.now.Sub(since); d > 2*protocol.RankWait && d < majorityWait*9/10 {
			return "I21"
		}
	}
	waitsForOthers := n.portable || l.stationary > 1
	if l.lonely[n.id] && waitsForOthers && s.now.Sub(l.arrived[n.id]) < protocol.Grace*9/10 {
		return "I22"
	}
	return ""
}

// awarded checks I21 and I22: a node that should wait for the others starts no script or command.
func (l *simLab) awarded(n *simNode, a *protocol.Award) {
	if len(a.Tasks) == 0 || !l.runsProgram(n, a.Tasks[0].Task) {
		return
	}
	harmless := n.s.m.Policy.Once || n.s.m.Kind() == protocol.KindDataflow && n.s.m.Items == 0
	if rule := l.speaksAlone(n); rule != "" && !harmless {
		n.s.seen.object("%s: at %s, node %d starts task %s by itself", rule, n.s.now.Sub(n.s.start), n.index, a.Tasks[0].Task)
	}
}

// stated applies the scenario's mutation to a fact that a node is about to sign, and checks that it may.
func (l *simLab) stated(n *simNode, f *protocol.Fact) {
	s := n.s
	defer n.mutateFact(f)
	if s.verbose {
		fmt.Printf("%s %02d states %s in epoch %d: %s %+v %+v\n", s.now.Sub(s.start), n.index, f.Kind, f.Epoch, f.Text, f.Verdict, f.Voids)
	}
	isLoss := f.Kind == protocol.Failed || f.Kind == protocol.Lost || f.Run != nil && f.Run.Kind == protocol.FailUnknown
	if rule := l.speaksAlone(n); rule != "" && isLoss {
		s.seen.object("%s: at %s, node %d states %q by itself", rule, s.now.Sub(s.start), n.index, f.Kind)
	}

	switch f.Kind {
	case protocol.Reopened:
		l.reopened++
	case protocol.Final:
		l.finals = append(l.finals, *f)
		for _, r := range l.runsOf(f.Root) {
			known := !l.successes[r.task].IsZero() && s.now.Sub(l.successes[r.task]) >= mergeTime
			if r.outcome != succeeds && known && l.merged(s) {
				s.seen.object("I17: at %s, long after the sides have met, node %d ends the job with a failure of task %s, which has succeeded",
					s.now.Sub(s.start), n.index, r.task)
			}
			goesOn := func(other *labRun) bool {
				return other.task == r.task && other.isLive() && s.now.Sub(other.began) >= mergeTime
			}
			if r.outcome != succeeds && l.merged(s) && slices.ContainsFunc(l.runs, goesOn) {
				s.seen.object("I18: at %s, long after the sides have met, node %d ends the job with a failure of task %s, which still runs",
					s.now.Sub(s.start), n.index, r.task)
			}
		}
	}
}

// checkMerge checks I17 and I20 once all nodes have met and the job has ended.
func (l *simLab) checkMerge(s *sim) error {
	all := s.derive(s.union())
	end := all.Ended()
	if end == nil {
		return fmt.Errorf("I20: by the records of all nodes, the job has not ended:%s", s.describe())
	}
	for _, id := range s.ids {
		n := s.nodes[id]
		if n.plan == nil {
			continue
		}
		if own := n.plan.Ended(); own == nil || own.Kind != end.Kind || own.Root != end.Root {
			return fmt.Errorf("I20: node %d has the end %+v, and all records together %+v", n.index, own, end)
		}
		if n.coordinator.Ending().Diverged() {
			return fmt.Errorf("I20: the results on node %d do not lead to the final root", n.index)
		}
	}
	if !s.m.Merges() || end.Kind == protocol.Cancelled {
		return nil
	}
	if s.m.Kind() == protocol.KindSchedule { // its root is only its last run
		return l.checkSuccesses(s, end)
	}
	return cmp.Or(l.checkSuccesses(s, end), l.checkPreference(end))
}

// checkSuccesses checks I17: a task that has succeeded stays so, and some node has its result.
func (l *simLab) checkSuccesses(s *sim, end *protocol.Fact) error {
	first := s.nodes[s.portables().Stewards(s.job, 1, s.ids)[0]]
	for _, k := range sortedKeys(l.successes) {
		result, _ := first.plan.Result(k)
		if r := l.made[result]; (r == nil || r.outcome != succeeds) && !first.plan.Ledger.pruned(k) {
			return fmt.Errorf("I17: task %s has succeeded, but not in the job's outcome (%s %s)", k, end.Kind, end.Text)
		}
		if result.Defined() && len(first.holders(result)) == 0 {
			return fmt.Errorf("I17: no node has the result of task %s", k)
		}
	}
	for _, r := range l.runsOf(end.Root) {
		if r.outcome != succeeds && !l.successes[r.task].IsZero() {
			return fmt.Errorf("I17: the final root has a failure of task %s, which has succeeded", r.task)
		}
	}
	return nil
}

// checkPreference checks the choice among the roots without a failure: the fewest results of portable nodes, then
// the most copies.
func (l *simLab) checkPreference(end *protocol.Fact) error {
	failed := func(f protocol.Fact) bool {
		return slices.ContainsFunc(l.runsOf(f.Root), func(r *labRun) bool { return r.outcome != succeeds })
	}
	portable := func(f protocol.Fact) int {
		return countFunc(l.runsOf(f.Root), func(r *labRun) bool { return r.node.portable })
	}
	copies := 0
	for _, f := range l.finals {
		if f.Root == end.Root {
			copies = max(copies, f.Copies)
		}
	}
	for _, f := range l.finals {
		if failed(f) {
			continue
		}
		if end.Kind != protocol.Final || failed(*end) {
			return fmt.Errorf("I17: node %x has ended the job without a failure, but that does not count", f.By[2:])
		}
		if cmp.Or(cmp.Compare(portable(f), portable(*end)), cmp.Compare(copies, f.Copies)) < 0 {
			return fmt.Errorf("I23: a root with %d portable results and %d copies counts, instead of one with %d and %d",
				portable(*end), copies, portable(f), f.Copies)
		}
	}
	return nil
}
