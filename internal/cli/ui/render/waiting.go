package render

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/core/job/overview"
	"github.com/meshnode/meshnode/protocol"
)

// Waiting returns a job's reason to wait, with names and local times. Remedy is what the user can do about it, or
// "". Both are empty if the job's nodes are silent, which Silences describes.
func Waiting(st api.JobStatus, names Names) (reason, remedy string) {
	text := overview.WithTimesIn(st.Waiting, time.Local)
	switch st.Cause {
	case protocol.CauseSilent:
		return "", ""
	case protocol.CauseAway: // it has names in parentheses
		text = replaceIDs(overview.WithShortCommands(text), names.Short)
	default:
		text = names.Replace(text)
	}
	return overview.SplitWaiting(st.Cause, text)
}

// SilentByNode groups a job's silent runs by their node.
func SilentByNode(st api.JobStatus) (groups [][]api.JobRun) {
	for _, run := range st.Silent {
		at := slices.IndexFunc(groups, func(g []api.JobRun) bool { return g[0].Worker == run.Worker })
		if at < 0 {
			groups = append(groups, []api.JobRun{run})
		} else {
			groups[at] = append(groups[at], run)
		}
	}
	return groups
}

// Silences describes each node of a job that is silent.
func Silences(st api.JobStatus, names Names) []string {
	return Map(SilentByNode(st), func(runs []api.JobRun) string { return Silence(st, runs, names) })
}

// Silence describes the silent runs of a job on one node, and what becomes of them.
func Silence(st api.JobStatus, runs []api.JobRun, names Names) string {
	first := runs[0]
	text := fmt.Sprintf("node %s has been silent since %s", names.Short(first.Worker), Time(&first.SilentSince))

	subject := "its run is"
	if len(runs) > 1 {
		subject = "its tasks " + strings.Join(Map(runs, func(r api.JobRun) string { return r.Task }), ", ") + " are"
	} else if st.Parts > 1 {
		subject = "its task " + first.Task + " is"
	}

	switch {
	case !first.RepeatAt.IsZero():
		return fmt.Sprintf("%s; unless it returns, %s repeated at %s", text, subject, Time(&first.RepeatAt))
	case st.Policy.Once:
		return fmt.Sprintf("%s; %s never repeated", text, subject)
	}
	return fmt.Sprintf("%s; %s not repeated while the job waits for nodes that are out of reach", text, subject)
}

// BriefSilence is like Silences for a column of a table. It describes only the first run, or returns "".
func BriefSilence(st api.JobStatus, names Names) string {
	if len(st.Silent) == 0 {
		return ""
	}
	first := st.Silent[0]
	text := fmt.Sprintf("%s silent since %s", names.Short(first.Worker), first.SilentSince.Local().Format(time.TimeOnly))
	if !first.RepeatAt.IsZero() {
		text += "; repeats at " + first.RepeatAt.Local().Format(time.TimeOnly)
	}
	return text
}

// maxSameReason bounds the nodes that are named for one reason.
const maxSameReason = 8

// Candidates returns a row for each reason that members do not run a job, with the names of those members.
func Candidates(all []protocol.Candidate, names Names) (rows Facts) {
	var reasons []protocol.Candidate
	nodes := map[protocol.Candidate][]string{}
	for _, c := range all {
		reason := protocol.Candidate{Obstacle: c.Obstacle, Reason: c.Reason}
		if nodes[reason] == nil {
			reasons = append(reasons, reason)
		}
		nodes[reason] = append(nodes[reason], names.Short(c.Node))
	}
	for _, r := range reasons {
		label := "node " + termtext.Printable(cmp.Or(string(r.Obstacle), "free"))
		why := termtext.Printable(names.Replace(cmp.Or(r.Reason, "it can run the job")))
		rows.Add(label, quantity.JoinUpTo(nodes[r], ", ", maxSameReason)+": "+why)
	}
	return rows
}
