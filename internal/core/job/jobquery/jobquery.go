// Package jobquery defines which jobs an api.JobQuery selects, and the word that people read for a job's state.
//
// Each node applies a query's coarse protocol.JobFilter to its own jobs. A finer state, such as waiting, shows only
// in the merged views of a job, so the asking node tests it. The package is safe for concurrent use, and
// pure except that Pattern.Find queries the source that it is given.
package jobquery

import (
	"fmt"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/protocol"
)

// Every job is in one of these two states.
const (
	Open  = "open"
	Ended = "ended"
)

// state is a word for the jobs of some phases, or for those of them that pass a test.
type state struct {
	word   string
	phases protocol.Phases
	test   func(*api.JobStatus) bool
}

func (s state) applies(phase protocol.Phases, st *api.JobStatus) bool {
	return s.phases&phase != 0 && (s.test == nil || s.test(st))
}

const finalPhases = protocol.PhaseSucceeded | protocol.PhaseFlawed

var states = []state{
	{Open, protocol.PhaseOpen, nil},
	{"pending", protocol.PhaseOpen, func(st *api.JobStatus) bool { return st.State == protocol.StatePending }},
	{"running", protocol.PhaseOpen, func(st *api.JobStatus) bool { return st.State == protocol.StateRunning }},
	{"provisional", protocol.PhaseOpen, func(st *api.JobStatus) bool { return st.State == protocol.StateProvisional }},
	{Waiting, protocol.PhaseOpen, func(st *api.JobStatus) bool { return activity(st) == Waiting }},
	{Scheduled, protocol.PhaseOpen, func(st *api.JobStatus) bool { return activity(st) == Scheduled }},
	{Silent, protocol.PhaseOpen, func(st *api.JobStatus) bool { return activity(st) == Silent || len(st.Silent) > 0 }},
	{Finishing, protocol.PhaseOpen, func(st *api.JobStatus) bool { return activity(st) == Finishing }},
	{"crash-loop", protocol.PhaseOpen, func(st *api.JobStatus) bool { return st.Service != nil && st.Service.CrashLoop }},
	{Ended, finalPhases | protocol.PhaseFailed | protocol.PhaseCancelled, nil},
	{"succeeded", protocol.PhaseSucceeded, nil},
	{"final", finalPhases, nil},
	{"failed", protocol.PhaseFailed | protocol.PhaseFlawed | protocol.PhaseOpen | protocol.PhaseCancelled, hasFailed},
	{"cancelled", protocol.PhaseCancelled, nil},
	{"replaced", protocol.PhaseCancelled, func(st *api.JobStatus) bool { return st.Cause == protocol.CauseReplaced }},
}

// isOfBacklog reports whether a call that waits on disk can have a state.
func isOfBacklog(s state) bool {
	return slices.Contains([]string{Open, "pending", Waiting, Scheduled}, s.word)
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

	applies := func(s state) bool { return s.applies(b.Phase, st) }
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
