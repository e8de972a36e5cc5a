package render

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/core/job/jobquery"
	"github.com/meshnode/meshnode/internal/core/job/overview"
	"github.com/meshnode/meshnode/protocol"
)

// JobState formats a job's state; see Summary.State.
func JobState(st api.JobStatus) string { return Summarize(st).State }

// StateWord is like JobState, without remarks.
func StateWord(st api.JobStatus) string { return jobquery.Word(&st) }

// JobPredicate is like JobState with a verb, as in "is running" or "has succeeded".
func JobPredicate(st api.JobStatus) string {
	verb := "is "
	switch StateWord(st) {
	case jobquery.Succeeded, jobquery.Failed:
		verb = "has "
	case jobquery.Cancelled, jobquery.Replaced:
		verb = "was "
	case jobquery.CrashLoop:
		verb = "is in a "
	}
	return verb + JobState(st)
}

// withRemarks appends any remarks to a job's word, in parentheses.
func withRemarks(word string, remarks ...string) string {
	if len(remarks) == 0 {
		return word
	}
	return word + " (" + strings.Join(remarks, ", ") + ")"
}

// StillRuns says that a version of a service or schedule has not ended, and how to end it with the given program.
func StillRuns(st api.JobStatus, names Names, command string) string {
	return fmt.Sprintf("another %s named %q, submitted by %s, still runs; end it with: %s job cancel %s",
		overview.StyleOf(st.Kind()).Noun, st.Name, names.Owner(st.Owner()), command, st.Job)
}

// FailureUnit returns what a job's CommandsFailed counts.
func FailureUnit(st api.JobStatus) string {
	if st.Items > 0 {
		return "item"
	}
	return "command"
}

// Verification describes how a job's results are verified, or returns "" if they are not.
func Verification(p protocol.Policy) string {
	switch {
	case p.Verify > 0:
		return fmt.Sprintf("%d nodes must agree on each task", p.Verify)
	case p.SpotCheck > 0:
		return fmt.Sprintf("a second node must confirm a random %s of the tasks", quantity.FormatPercent(p.SpotCheck))
	}
	return ""
}

// maxNodesShown is the number of a job's nodes that a table names.
const maxNodesShown = 2

// JobWhere says on which nodes a job runs or ran, or else its place in the queue.
func JobWhere(st api.JobStatus, names Names) string {
	if st.Running == 0 && st.Place > 0 {
		return fmt.Sprintf("queue #%d", st.Place)
	}
	return OrDash(quantity.JoinUpTo(slices.Sorted(slices.Values(Map(st.Nodes, names.Short))), ",", maxNodesShown))
}

// JobElapsed formats the time from a job's submission to its end, or until now.
func JobElapsed(st api.JobStatus, now time.Time) string {
	if st.Started == nil {
		return "-"
	}
	if st.Finished != nil {
		now = *st.Finished
	}
	return Duration(max(0, now.Sub(*st.Started))) // the times come from different clocks
}

// JobRunTime formats how long a job's longest task has run.
func JobRunTime(st api.JobStatus) string {
	if st.RunTime == 0 {
		return "-"
	}
	return Duration(st.RunTime)
}

// Usage formats what scripts have used, or returns "" if that is unknown.
func Usage(peak int64, cpu time.Duration) string {
	switch {
	case peak == 0 && cpu == 0:
		return ""
	case peak == 0: // the script ended before its memory was measured
		return "CPU time " + Duration(cpu)
	}
	return fmt.Sprintf("peak memory %s, CPU time %s", quantity.FormatBytes(peak), Duration(cpu))
}
