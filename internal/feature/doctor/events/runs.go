package events

import (
	"fmt"
	"slices"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

// maxSingleSkips is the number of runs skipped in a row that get an event each. More of them share one.
const maxSingleSkips = 10

// What is known of a run. A run only moves down this list, because a success beats a failure when sides meet.
const (
	runUnreported   byte = iota
	runSeemsSkipped      // a coordinator that has just started may not know that it is running
	runSkipped
	runFailed
	runSucceeded
)

// runMarks records what has been reported about the runs of a schedule.
//
// Invariant: every run below First has been reported, by itself or as missed, or is history.
type runMarks struct {
	First  int    `cbor:"1,keyasint,omitempty"`
	States []byte `cbor:"2,keyasint,omitempty"` // of the runs from First on
	Failed int    `cbor:"3,keyasint,omitempty"` // all failed runs that were reported or are history
	// Horizon is when this node first listened. It is zero once a complete list has shown which runs are history.
	Horizon time.Time `cbor:"4,keyasint,omitzero"`
}

// skipHistory marks as reported the runs that had ended at the horizon, assuming that they started on time.
func (m *runMarks) skipHistory(dropped protocol.PastRuns, runs []api.CommandStatus) {
	isFirstList := m.First == 0 && len(m.States) == 0
	droppedAreHistory := len(runs) > 0 && runs[0].Scheduled.Before(m.Horizon)
	if isFirstList && droppedAreHistory {
		m.First, m.Failed = dropped.Before, dropped.Failed
	}

	for _, run := range runs {
		if !run.Scheduled.Add(run.Took).Before(m.Horizon) {
			continue
		}
		switch run.State {
		case api.CommandSkipped:
			m.advance(run.Index, runSkipped)
		case api.CommandFailed:
			m.advance(run.Index, runFailed)
		case api.CommandSucceeded:
			m.advance(run.Index, runSucceeded)
		}
	}
}

// state returns the place of a run from First on.
func (m *runMarks) state(run int) *byte {
	for len(m.States) <= run-m.First {
		m.States = append(m.States, runUnreported)
	}
	return &m.States[run-m.First]
}

// update returns the new events among the kept runs of a schedule, and for those that it has dropped. If it reports
// that they are not settled, the caller must try again with a later view. InDoubt means that the view may lack
// the runs of absent members.
func (m *runMarks) update(
	now time.Time, st *protocol.JobState, runs []api.CommandStatus, inDoubt bool,
) (out []api.MeshEvent, settled bool) {
	m.skipHistory(st.Schedule.Dropped, runs)

	ended, failed := st.Schedule.Dropped.Ended, st.Schedule.Dropped.Failed
	for _, run := range runs {
		switch run.State {
		case api.CommandSucceeded:
			if m.advance(run.Index, runSucceeded) {
				out = append(out, runEvent(st, api.EventRunSucceeded, run, "succeeded"))
			}
		case api.CommandFailed:
			failed++
			if m.advance(run.Index, runFailed) {
				out = append(out, runEvent(st, api.EventRunFailed, run, "failed"))
			}
		default:
			continue
		}
		if !slices.Contains(st.Schedule.Open, run.Index) { // otherwise it has ended after the view was taken
			ended++
		}
	}
	if ended < st.Done { // the list lacks records, so a run without one need not have been skipped
		return out, false
	}

	m.Horizon = time.Time{}
	missed := m.dropped(now, st, st.Schedule.Dropped.Before, failed)
	skipped, settled := m.skipped(st, runs, inDoubt)
	return slices.Concat(missed, skipped, out), settled
}

// advance moves a run to a later state, and reports whether it did.
func (m *runMarks) advance(run int, to byte) bool {
	if run < m.First || *m.state(run) >= to {
		return false
	}
	if *m.state(run) == runFailed {
		m.Failed--
	}
	if to == runFailed {
		m.Failed++
	}
	*m.state(run) = to
	return true
}

// dropped forgets the runs below a number, which are gone, and returns an event if some were not reported. Failed
// counts all of the schedule's failed runs, of which the kept ones must have been reported.
func (m *runMarks) dropped(now time.Time, st *protocol.JobState, before, failed int) []api.MeshEvent {
	if before <= m.First {
		return nil
	}
	missed := 0
	for run := m.First; run < before; run++ {
		if *m.state(run) < runSkipped {
			missed++
		}
	}
	missedFailures := max(0, failed-m.Failed)
	missed = max(missed, missedFailures) // a run that was reported as skipped may have run in a partition
	*m = runMarks{First: before, States: m.States[before-m.First:], Failed: m.Failed + missedFailures}
	if missed == 0 {
		return nil
	}

	last := before - 1
	text := fmt.Sprintf("schedule %s dropped %d of its runs up to run %d before this node saw them, and %d of those failed",
		st.Name, missed, last, missedFailures)
	e := jobEvent(st, api.EventRunsMissed, int64(last), now, text)
	e.Run, e.Count, e.Failed = &last, missed, missedFailures
	return []api.MeshEvent{e}
}

// removed returns an event if a removed schedule has failed runs that no list has shown.
func (m *runMarks) removed(now time.Time, st *protocol.JobState) []api.MeshEvent {
	if st.Unwell <= m.Failed {
		return nil
	}
	return m.dropped(now, st, st.Schedule.Due, st.Unwell)
}

// skipped returns the events for the runs that two views show as skipped.
func (m *runMarks) skipped(st *protocol.JobState, runs []api.CommandStatus, inDoubt bool) (out []api.MeshEvent, settled bool) {
	settled = true
	streak := 0
	for i, run := range runs {
		switch {
		case run.State != api.CommandSkipped || run.Index < m.First:
		case *m.state(run.Index) >= runSkipped:
		case inDoubt || m.advance(run.Index, runSeemsSkipped):
			settled = false
		default:
			m.advance(run.Index, runSkipped)
			streak++
			continue
		}
		out = append(out, skipEvents(st, runs[i-streak:i])...)
		streak = 0
	}
	return append(out, skipEvents(st, runs[len(runs)-streak:])...), settled
}

// skipEvents returns the events for runs that were skipped in a row.
func skipEvents(st *protocol.JobState, runs []api.CommandStatus) (out []api.MeshEvent) {
	if n := len(runs); n > maxSingleSkips {
		e := runEvent(st, api.EventRunSkipped, runs[n-1], fmt.Sprintf("was skipped, and so were the %d before it", n-1))
		e.Count = n
		return []api.MeshEvent{e}
	}
	for _, run := range runs {
		out = append(out, runEvent(st, api.EventRunSkipped, run, "was skipped"))
	}
	return out
}

func runEvent(st *protocol.JobState, kind api.MeshEventKind, run api.CommandStatus, how string) api.MeshEvent {
	e := jobEvent(st, kind, int64(run.Index), run.Scheduled, fmt.Sprintf("run %d of schedule %s %s", run.Index, st.Name, how))
	e.Run = new(run.Index)
	e.Node = run.Worker
	return e
}
