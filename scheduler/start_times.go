package scheduler

import (
	"maps"
	"slices"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

const (
	// wakeLead is how long before a start time the coordinators exchange heartbeats again. It covers
	// wakeWait, and the error of a clock that is not corrected.
	wakeLead = wakeWait + maxSkew
	// wakeWait is how long a coordinator decides nothing after it was dormant. A jump of its clock may have
	// woken it, and a node compares that with its peers' within a minute.
	wakeWait = 90 * time.Second
)

// Dormant reports whether this node has nothing to do for the job until shortly before a start time. The
// caller may then leave the job out of its heartbeats, and announce it seldom. A dormant coordinator does
// not take over from a silent one, but only from one that has left its view.
func (s *Steward) Dormant() bool {
	if s.plan.Manifest.Schedule.IsZero() || !s.Resting() {
		return false
	}
	return s.dormant || !slices.Contains(s.role.coordinators, s.self)
}

// noteDormancy decides whether the job is dormant. It must precede any change of the role.
func (s *Steward) noteDormancy(now time.Time) {
	if s.plan.Manifest.Schedule.IsZero() {
		return
	}
	at := s.clock.Now(now)
	isFar := s.nextStart(at).Sub(at) > wakeLead
	isIdle := s.claims.empty() && s.dueRun(at) == noRun
	wasDormant := s.dormant
	s.dormant = isFar && isIdle
	switch {
	case s.dormant:
		s.role.expectSilence(now)
		s.wakesUntil = time.Time{}
	case wasDormant:
		s.wakesUntil = now.Add(wakeWait)
	}
}

// nextStart returns the first start time after at, or the zero time.
func (s *Steward) nextStart(at time.Time) time.Time {
	runs := &s.plan.runs
	if begin := s.plan.Manifest.Schedule.Begin; !runs.repeats() && at.Before(begin) {
		return begin
	}
	for run := runs.due(at); run < len(runs.starts); run++ {
		if !s.isOver(run) {
			return runs.start(run)
		}
	}
	return time.Time{}
}

// dueRun returns the latest run whose time has come, unless it is over. Otherwise it returns noRun.
func (s *Steward) dueRun(at time.Time) int {
	run := s.plan.runs.due(at) - 1
	if run == noRun || s.isOver(run) {
		return noRun
	}
	return run
}

// isOver reports whether a run must not start: it has a result, was canceled or dropped, or has failed in
// a way that would fail another job.
func (s *Steward) isOver(run int) bool {
	k := protocol.Key{Index: run}
	if s.plan.available(k) || s.plan.withdrawn(k) || s.plan.Ledger.pruned(k) {
		return true
	}
	return len(s.plan.Ledger.facts.runs[k]) > 0 && s.judge.verdict(k) != nil
}

// followTimetable opens the run that is due, and drops old ones.
func (s *Steward) followTimetable(now time.Time) []Effect {
	if !s.plan.runs.repeats() {
		return nil
	}
	at := s.clock.Now(now)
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
	maps.DeleteFunc(r.inputs, func(k protocol.Key, _ inputBackoff) bool { return k.Index != open })
}

// awaitedStart returns the start time for which the job waits, or the zero time if it has work now.
func (s *Steward) awaitedStart(now time.Time) time.Time {
	at := s.clock.Now(now)
	if s.plan.Manifest.Schedule.IsZero() || !s.claims.empty() || s.dueRun(at) != noRun {
		return time.Time{}
	}
	if !s.plan.runs.repeats() && s.plan.Done() > 0 { // another coordinator's clock has reached it
		return time.Time{}
	}
	return s.nextStart(at)
}

// awaitStart lets the job rest until its next start time.
func (s *Steward) awaitStart(now time.Time) []Effect {
	s.waiting = "it waits until " + s.awaitedStart(now).UTC().Format(time.RFC3339)
	s.waitingCause = protocol.CauseStartTime
	return s.auction.dropOffers()
}

// lastRunFailure returns the effects that fail a schedule whose last run cannot have a result. The failure
// of any other run ends only that run.
func (j *judge) lastRunFailure() []Effect {
	last := j.plan.runs.last()
	if j.plan.isDone(last) || len(j.plan.Ledger.facts.runs[last]) == 0 {
		return nil
	}
	if failure := j.verdict(last); failure != nil {
		return []Effect{j.plan.failedBy(last, failure)}
	}
	return nil
}

// endWithdrawn ends a schedule whose last run was canceled, once no other is left.
func (s *Steward) endWithdrawn(now time.Time) []Effect {
	if !s.plan.runs.repeats() || !s.plan.withdrawn(s.plan.runs.last()) {
		return nil
	}
	if at := s.clock.Now(now); !s.claims.empty() || s.dueRun(at) != noRun || !s.nextStart(at).IsZero() {
		return nil
	}
	return []Effect{Conclude{Job: s.plan.Job, Text: "a user cancelled its last run, and the others have ended"}}
}

// describeSchedule adds the start times to a job's state. A schedule's counts include its dropped runs.
func (s *Steward) describeSchedule(now time.Time, st *protocol.JobState) {
	p, at := s.plan, s.clock.Now(now)
	if p.Manifest.Schedule.IsZero() {
		return
	}
	if st.State.Ended() {
		at = st.Finished
	} else {
		st.Schedule.Next = s.nextStart(at)
	}
	if !p.runs.repeats() {
		return
	}
	if !st.State.Ended() {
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
func (s *Steward) openRuns(at time.Time) (runs []int) {
	for _, k := range sortedKeys(s.claims.primary.of) {
		if !s.plan.isDone(k) && !s.plan.Ledger.pruned(k) {
			runs = append(runs, k.Index)
		}
	}
	if run := s.dueRun(at); run != noRun {
		runs = appendNew(runs, run)
	}
	return first(protocol.MaxClaims, runs)
}
