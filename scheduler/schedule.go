package scheduler

import (
	"maps"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/lists"
)

// schedule is the controller of a repeating job. It opens the latest run whose time has come; see [timetable].
// A run that fails, is canceled or lacks space ends only itself. The job ends with its last run.
type schedule struct{ *batch }

func (s *schedule) outcome(now time.Time) []Effect {
	if s.clock.overdue(now) {
		return s.judge.missedDeadline()
	}
	last := s.plan.runs.last()
	hasFailed := !s.plan.isDone(last) && len(s.plan.Ledger.facts.runs[last]) > 0
	if !hasFailed || s.cluster.mayBePartitioned(now) {
		return nil
	}
	if failure := s.judge.verdict(last); failure != nil {
		return []Effect{s.plan.failedBy(last, failure)}
	}
	return nil
}

func (s *schedule) review(now time.Time) []Effect {
	at := s.clock.at(now)
	out, _ := s.judge.stopWithdrawn(now)
	out = append(out, s.followTimetable(at)...)

	if s.plan.withdrawn(s.plan.runs.last()) && s.isIdle(at) && s.nextStart(at).IsZero() {
		out = append(out, s.plan.conclude("a user cancelled its last run, and the others have ended")...)
	}
	return out
}

func (s *schedule) run(now time.Time) ([]Effect, wait) {
	if start := s.idleUntil(now); !start.IsZero() {
		return s.awaitStart(start)
	}
	out := s.applyTimeouts(now)
	offers, why := s.offer(now)
	return append(out, offers...), why
}

func (s *schedule) idleUntil(now time.Time) time.Time {
	at := s.clock.at(now)
	if !s.isIdle(at) {
		return time.Time{}
	}
	return s.nextStart(at)
}

// isIdle reports whether no run is under way or due.
func (s *schedule) isIdle(at time.Time) bool { return s.claims.empty() && s.dueRun(at) == noRun }

// nextStart returns the first start time after at, or the zero time.
func (s *schedule) nextStart(at time.Time) time.Time {
	runs := &s.plan.runs
	for run := runs.due(at); run < len(runs.starts); run++ {
		if !s.isOver(run) {
			return runs.start(run)
		}
	}
	return time.Time{}
}

// dueRun returns the latest run whose time has come, unless it is over. Otherwise it returns noRun.
func (s *schedule) dueRun(at time.Time) int {
	run := s.plan.runs.due(at) - 1
	if run == noRun || s.isOver(run) {
		return noRun
	}
	return run
}

// isOver reports whether a run must not start: it has a result, was canceled or dropped, or has failed in
// a way that would fail another job.
func (s *schedule) isOver(run int) bool {
	k := protocol.Key{Index: run}
	if s.plan.available(k) || s.plan.withdrawn(k) || s.plan.Ledger.pruned(k) {
		return true
	}
	return len(s.plan.Ledger.facts.runs[k]) > 0 && s.judge.verdict(k) != nil
}

// followTimetable opens the run that is due, and drops old ones.
func (s *schedule) followTimetable(at time.Time) []Effect {
	if run := s.dueRun(at); run != s.plan.runs.open {
		s.plan.runs.open = run
		s.space.progressed()
		s.retries.forgetPast(run)
	}
	mayHaveExcess := s.plan.done[0]+len(s.plan.Ledger.facts.runs) > s.plan.Manifest.Schedule.Keep
	if !mayHaveExcess {
		return nil
	}
	return s.plan.prune(s.plan.runs.due(at))
}

// forgetPast forgets the failures of the runs other than the open one, which are not retried.
func (r *retries) forgetPast(open int) {
	maps.DeleteFunc(r.failedAt, func(k protocol.Key, _ time.Time) bool { return k.Index != open })
	maps.DeleteFunc(r.attempts, func(k protocol.Key, _ time.Time) bool { return k.Index != open })
	maps.DeleteFunc(r.seats, func(k protocol.Key, _ []peer.ID) bool { return r.plan.Ledger.pruned(k) })
	r.blame.Forget(r.plan.Ledger.pruned)
	maps.DeleteFunc(r.inputs, func(k protocol.Key, _ inputBackoff) bool { return k.Index != open })
}

// describe counts the dropped runs too.
func (s *schedule) describe(now time.Time, st *protocol.JobState) {
	p, at := s.plan, s.clock.at(now)
	if st.State.Ended() {
		at = st.Finished
	} else {
		st.Schedule.Next = s.nextStart(at)
		st.Schedule.Open = s.openRuns(at)
	}

	past := p.Ledger.Past()
	due := max(p.runs.due(at), past.Before)
	isOpen := func(r pastRun) bool { return slices.Contains(st.Schedule.Open, r.index) }
	ended := slices.DeleteFunc(p.endedRuns(due), isOpen)
	if len(ended) > 0 {
		latest := ended[len(ended)-1]
		st.Schedule.LatestFailed = latest.failed
		due = max(due, latest.index+1)
	}

	all := addRuns(past, ended)
	st.Schedule.Cron = p.Manifest.Schedule.Cron
	st.Schedule.Due = due
	st.Schedule.Skipped = max(0, due-all.Ended-len(st.Schedule.Open))
	st.Schedule.Dropped = past
	st.Total = len(p.runs.starts)
	st.Done, st.CommandsDone, st.Unwell = all.Ended, all.Ended, all.Failed
	st.Executions += past.Ended
	st.Lapses = p.runs.start(p.runs.last().Index)
}

// openRuns returns the runs that a node holds, which may have outlasted their interval, and the one that is due.
func (s *schedule) openRuns(at time.Time) (runs []int) {
	for _, k := range sortedKeys(s.claims.primary.of) {
		if !s.plan.isDone(k) && !s.plan.Ledger.pruned(k) {
			runs = append(runs, k.Index)
		}
	}
	if run := s.dueRun(at); run != noRun {
		runs = lists.AppendNew(runs, run)
	}
	return lists.First(protocol.MaxClaims, runs)
}
