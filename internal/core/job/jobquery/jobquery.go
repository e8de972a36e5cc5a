// Package jobquery defines which jobs an api.JobQuery selects.
//
// Each node applies a query's coarse protocol.JobFilter to its own jobs. A finer state, such as waiting, shows only
// in the merged views of a job, so the asking node tests it. The package is pure and safe for concurrent use.
package jobquery

import (
	"fmt"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/protocol"
)

// Open is the state of all jobs that have not ended.
const Open = "open"

// state is a word for the jobs of some phases, or for those of them that pass a test.
type state struct {
	word   string
	phases protocol.Phases
	test   func(*api.JobStatus) bool
}

const finalPhases = protocol.PhaseSucceeded | protocol.PhaseFlawed

var states = []state{
	{Open, protocol.PhaseOpen, nil},
	{"pending", protocol.PhaseOpen, func(st *api.JobStatus) bool { return st.State == protocol.StatePending }},
	{"running", protocol.PhaseOpen, func(st *api.JobStatus) bool { return st.State == protocol.StateRunning }},
	{"provisional", protocol.PhaseOpen, func(st *api.JobStatus) bool { return st.State == protocol.StateProvisional }},
	{"waiting", protocol.PhaseOpen, func(st *api.JobStatus) bool { return Word(st) == "waiting" }},
	{"scheduled", protocol.PhaseOpen, func(st *api.JobStatus) bool { return Word(st) == "scheduled" }},
	{"silent", protocol.PhaseOpen, func(st *api.JobStatus) bool { return Word(st) == "silent" || len(st.Silent) > 0 }},
	{"crash-loop", protocol.PhaseOpen, func(st *api.JobStatus) bool { return st.Service != nil && st.Service.CrashLoop }},
	{"ended", finalPhases | protocol.PhaseFailed | protocol.PhaseCancelled, nil},
	{"succeeded", protocol.PhaseSucceeded, nil},
	{"final", finalPhases, nil},
	{"failed", protocol.PhaseFailed | protocol.PhaseFlawed | protocol.PhaseOpen | protocol.PhaseCancelled, hasFailed},
	{"cancelled", protocol.PhaseCancelled, nil},
	{"replaced", protocol.PhaseCancelled, func(st *api.JobStatus) bool { return st.Cause == protocol.CauseReplaced }},
}

// isOfBacklog reports whether a call that waits on disk can have a state.
func isOfBacklog(s state) bool {
	return slices.Contains([]string{Open, "pending", "waiting", "scheduled"}, s.word)
}

// hasFailed includes a schedule with a failed run, because a schedule usually stays open until it is canceled.
func hasFailed(st *api.JobStatus) bool {
	if st.State == protocol.StateFailed {
		return true
	}
	commandsCount := st.State == protocol.StateFinal || st.Schedule.Repeats()
	return commandsCount && st.CommandsFailed > 0
}

var spellings = strings.NewReplacer("canceled", "cancelled", "crash loop", "crash-loop")

// Word returns a job's state in one word, which also tells whether the job waits.
func Word(st *api.JobStatus) string {
	switch {
	case st.Running == 0 && st.Cause == protocol.CauseStartTime:
		return "scheduled"
	case st.Running == 0 && st.Waiting != "":
		return "waiting"
	case st.Cause == protocol.CauseSilent:
		return "silent"
	}
	return StateWord(st.State, st.CommandsFailed)
}

// StateWord returns the word that people read for the state of a job with a number of failed commands or items.
func StateWord(state protocol.State, failed int) string {
	switch protocol.PhaseOf(state, failed) {
	case protocol.PhaseSucceeded:
		return "succeeded"
	case protocol.PhaseFlawed:
		return "ended"
	}
	return string(state)
}

func stateCalled(text string) (state, error) {
	word := spellings.Replace(strings.ToLower(strings.TrimSpace(text)))
	var known []string
	for _, s := range states {
		if s.word == word {
			return s, nil
		}
		known = append(known, s.word)
	}
	return state{}, cause.Reword(api.ErrInput, fmt.Sprintf("unknown state %q; use one of: %s", text, strings.Join(known, ", ")))
}

// Query is a checked api.JobQuery. The zero value selects all jobs.
type Query struct {
	Filter  protocol.JobFilter
	Limit   int
	AllOpen bool
	// SkipBacklog applies to the jobs that AllOpen adds. Filter.SkipBacklog applies to all.
	SkipBacklog bool
	Person      string // the node that lists turns it into Filter.Submitters

	states []state // a job must have one of them, if there are any
}

// Parse checks a query. It fails with api.ErrInput.
func Parse(in api.JobQuery) (Query, error) {
	if in.Limit < 0 {
		return Query{}, fmt.Errorf("%w: the limit must not be negative", api.ErrInput)
	}
	q := Query{Filter: protocol.JobFilter{Submitter: in.Submitter, Since: in.Since}, Limit: in.Limit, AllOpen: in.AllOpen}
	q.Person = in.Person
	q.Filter.RetryOf = in.RetryOf
	if in.Name != "" {
		q.Filter.Names = []string{in.Name}
	}
	for _, text := range in.States {
		s, err := stateCalled(text)
		if err != nil {
			return Query{}, err
		}
		q.states = append(q.states, s)
		q.Filter.Phases |= s.phases
	}

	q.SkipBacklog = in.SkipBacklog
	selectsBacklog := len(q.states) == 0 || slices.ContainsFunc(q.states, isOfBacklog)
	skipsOpenJobs := !selectsBacklog && q.Filter.Phases&protocol.PhaseOpen != 0
	q.Filter.SkipBacklog = skipsOpenJobs || in.SkipBacklog && in.Limit == 0
	return q, nil
}

// Matches reports whether a job meets the query's conditions.
func (q *Query) Matches(st *api.JobStatus) bool {
	b := protocol.JobBrief{Job: st.Job, Name: st.Name, Submitter: st.Submitter, RetryOf: st.RetryOf}
	b.Phase = protocol.PhaseOf(st.State, st.CommandsFailed)
	if st.Started != nil {
		b.Started = *st.Started
	}
	if st.Finished != nil {
		b.Finished = *st.Finished
	}
	if !q.Filter.Matches(&b) {
		return false
	}

	applies := func(s state) bool { return s.phases&b.Phase != 0 && (s.test == nil || s.test(st)) }
	return len(q.states) == 0 || slices.ContainsFunc(q.states, applies)
}

// Apply reduces a list to the query's result, in place.
func (q *Query) Apply(list *api.JobList) {
	kept := list.Jobs[:0]
	for i := range list.Jobs {
		st := &list.Jobs[i]
		hasRoom := q.Limit == 0 || len(kept) < q.Limit
		switch {
		case !q.Matches(st):
		case hasRoom, q.AllOpen && !st.State.Ended():
			kept = append(kept, *st)
		default:
			list.Older++
		}
	}
	list.Jobs = kept
	list.Filtered = true
}

// Whole returns a list's jobs, for a caller that has no way to report that the list was cut. If it was, Whole also
// returns api.ErrInput.
func Whole(list api.JobList) ([]api.JobStatus, error) {
	if list.Cut {
		return list.Jobs, cause.Reword(api.ErrInput, "there are too many jobs for one list; ask for fewer, with a limit or a filter")
	}
	return list.Jobs, nil
}
