package events

import (
	"fmt"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

// jobMark records what has been reported about a job. Its methods are pure: they compare it with a view of the
// job, update it, and return the events. The same view gives no event twice, and neither does an outdated one.
type jobMark struct {
	End   api.MeshEventKind `cbor:"1,keyasint,omitempty"`
	Epoch int               `cbor:"2,keyasint,omitempty"` // of that end
	Root  protocol.CID      `cbor:"3,keyasint,omitzero"`  // likewise
	Loop  *int64            `cbor:"4,keyasint,omitempty"` // when the current crash loop began, or nil
	Runs  runMarks          `cbor:"5,keyasint,omitzero"`
	// Unsettled means that the job needs another look, even if it does not change.
	Unsettled bool `cbor:"6,keyasint,omitempty"`
	// Checked is when the job was last known to exist, by this node's clock.
	Checked time.Time `cbor:"7,keyasint"`
	// Down is when the last reported time without replicas began.
	Down int64 `cbor:"8,keyasint,omitempty"`
}

// jobEvent returns an event about a job. The detail tells it from the job's other events of that kind.
func jobEvent(st *protocol.JobState, kind api.MeshEventKind, detail int64, at time.Time, text string) api.MeshEvent {
	return api.MeshEvent{
		ID: fmt.Sprintf("%s/%s/%d", kind, st.Job, detail), Kind: kind, Time: at, Text: text,
		Name: st.Name, Job: st.Job, Submitter: st.Submitter,
	}
}

// endOf returns how a job has ended, or "".
func endOf(st *protocol.JobState) api.MeshEventKind {
	switch {
	case !st.State.Ended():
		return ""
	case st.State == protocol.StateCancelled:
		return api.EventJobCancelled
	case st.State == protocol.StateFailed || st.Unwell > 0:
		return api.EventJobFailed
	}
	return api.EventJobSucceeded
}

// isNewEnd reports whether a view has an end that replaces the reported one.
func (m *jobMark) isNewEnd(st *protocol.JobState) bool {
	end := endOf(st)
	switch {
	case end == "":
		return false
	case m.End == "":
		return true
	case st.Removal != nil: // a node that knows only of the removal shows the job as canceled
		return m.End == api.EventJobCancelled && end == api.EventJobFailed
	case m.Root.Defined() && st.Root == m.Root && st.Epoch == m.Epoch: // a node that lacks receipts counts too few failures
		return m.End == api.EventJobSucceeded && end == api.EventJobFailed
	case m.End == api.EventJobSucceeded:
		return st.Cause == protocol.CauseConflict
	case m.End == api.EventJobCancelled:
		return st.State == protocol.StateFinal
	}
	return end == api.EventJobSucceeded || st.Epoch > m.Epoch
}

// ended returns the event for a job's end, if that is new.
func (m *jobMark) ended(st *protocol.JobState) []api.MeshEvent {
	if !m.isNewEnd(st) {
		return nil
	}
	m.End = endOf(st)
	m.Epoch = st.Epoch
	m.Root = ""
	if st.State == protocol.StateFinal {
		m.Root = st.Root
	}

	epoch := 0 // only a failure can happen twice
	if m.End == api.EventJobFailed {
		epoch = st.Epoch
	}
	e := jobEvent(st, m.End, int64(epoch), st.Finished, fmt.Sprintf("job %s %s", st.Name, endText(st)))
	e.Failed = st.Unwell
	return []api.MeshEvent{e}
}

func endText(st *protocol.JobState) string {
	switch {
	case st.State == protocol.StateCancelled:
		return "ended: " + st.Error
	case st.State == protocol.StateFailed:
		return "failed: " + st.Error
	case st.Unwell == 0:
		return "succeeded"
	case st.Schedule.Repeats():
		return fmt.Sprintf("ended, and %d of its %d runs failed", st.Unwell, st.Done)
	case st.Items > 0:
		return fmt.Sprintf("failed for %d of %d items", st.Unwell, st.Items)
	case st.Parts > 1:
		return fmt.Sprintf("failed in %d of its commands", st.Unwell)
	}
	return "failed"
}

// crashed returns the event for a service's crash loop, if that is new. Only its active coordinator knows of one.
func (m *jobMark) crashed(now time.Time, st *protocol.JobState) []api.MeshEvent {
	s := st.Service
	if s == nil || !s.Current || st.State.Ended() {
		return nil
	}
	if !s.CrashLoop {
		m.Loop = nil
		return nil
	}

	began := s.LoopBegan.Unix() // the same for all loops under an earlier release
	if m.Loop != nil && *m.Loop == began {
		return nil
	}
	m.Loop = &began

	at := s.LoopBegan
	if at.IsZero() {
		at = now
	}
	text := fmt.Sprintf("the replicas of service %s keep failing, and %d of %d are ready", st.Name, s.Ready, s.Wanted)
	return []api.MeshEvent{jobEvent(st, api.EventCrashLoop, now.UnixMilli(), at, text)}
}

// wentDown returns the event for a service that has no replicas, if that is new.
func (m *jobMark) wentDown(now time.Time, st *protocol.JobState) []api.MeshEvent {
	s := st.Service
	if s == nil || s.DownSince.IsZero() || s.DownSince.Unix() == m.Down {
		return nil
	}
	m.Down = s.DownSince.Unix()

	text := fmt.Sprintf("service %s has no replica", st.Name)
	if st.Waiting != "" {
		text += ": " + st.Waiting
	}
	return []api.MeshEvent{jobEvent(st, api.EventNoReplicas, now.UnixMilli(), s.DownSince, text)}
}

// skipHistory marks as reported what had happened to a job before this node first listened. That time is the horizon.
func (m *jobMark) skipHistory(st *protocol.JobState, horizon time.Time) {
	if st.State.Ended() && st.Finished.Before(horizon) {
		m.ended(st)
		m.Runs = runMarks{First: st.Schedule.Due, Failed: st.Unwell}
	} else if st.Schedule.Repeats() {
		m.Runs.Horizon = horizon
	}
}
