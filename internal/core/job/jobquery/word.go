package jobquery

import (
	"slices"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

// The words that people read for the state of a job. Each is also a state of a query. JSON has protocol.State instead.
const (
	Scheduled = "scheduled" // it runs nothing until a start time
	Waiting   = "waiting"   // it runs nothing for another reason
	Running   = "running"
	Silent    = "silent"    // its runs are on nodes that do not answer
	Finishing = "finishing" // its programs have ended, and its result is being assembled or replicated
	CrashLoop = "crash loop"
	Succeeded = "succeeded"
	Failed    = "failed" // the job itself, or any of its commands or items
	Cancelled = "cancelled"
	Replaced  = "replaced" // an update has ended the service
)

// Word returns a job's state for people. Every command and the web page take it from here, so that they agree.
func Word(st *api.JobStatus) string {
	switch {
	case st.Service != nil && st.Cause == protocol.CauseReplaced:
		return Replaced
	case st.State == protocol.StateCancelled:
		return Cancelled
	case st.State == protocol.StateFinal && st.CommandsFailed == 0:
		return Succeeded
	case st.State.Ended():
		return Failed
	case st.Service != nil && st.Service.CrashLoop:
		return CrashLoop
	}
	return activity(st)
}

// activity returns the word for what an open job does. A job that is briefly between two tasks still runs.
func activity(st *api.JobStatus) string {
	isIdle := st.Running == 0
	areAllRunsSilent := len(st.Silent) > 0 && len(st.Silent) >= st.Running
	endsWithCommands := st.Commands && st.Parts > 0 && !st.Kind().Traits().Standing
	hasNotBegun := st.State == protocol.StatePending || endsWithCommands && st.CommandsDone == 0
	switch {
	case isIdle && st.Cause == protocol.CauseStartTime:
		return Scheduled
	case isIdle && st.Waiting != "":
		return Waiting
	case st.Cause == protocol.CauseSilent || areAllRunsSilent:
		return Silent
	case st.State == protocol.StateProvisional, endsWithCommands && st.CommandsDone >= st.Parts:
		return Finishing
	case isIdle && (hasNotBegun || st.Place > 0):
		return Waiting
	}
	return Running
}

// StageLabel returns a stage's name for people. The mesh adds stages that assemble the result to those of the user.
func StageLabel(kind protocol.StageKind, name string) string {
	if kind == protocol.ConcatStage {
		return "result"
	}
	return name
}

// IsShownAs is stricter than Matches about the query's states: a state that is also a word must be the job's Word. For
// example, the state running matches an idle schedule, whose JSON has that state, but its word is scheduled.
func (q *Query) IsShownAs(st *api.JobStatus) bool {
	words := []string{Scheduled, Waiting, Running, Silent, Finishing, Succeeded, Failed, Cancelled, Replaced}
	phase := protocol.PhaseOf(st.State, st.CommandsFailed)
	isShown := func(s state) bool {
		if slices.Contains(words, s.word) {
			return s.word == Word(st)
		}
		return s.applies(phase, st)
	}
	return len(q.states) == 0 || slices.ContainsFunc(q.states, isShown)
}
