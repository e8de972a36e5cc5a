package render

import (
	"fmt"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/protocol"
)

// repeatedFacts says what became of the tasks of a job that ran more than once, and of its earlier outcome.
func repeatedFacts(st api.JobStatus, names Names) (rows Facts) {
	// The reports of commands and items may include timings, so two runs differ.
	hasReports := st.Commands || st.Items > 0
	switch {
	case len(st.Conflict) > 0:
		for _, s := range st.Conflict {
			rows.Add("conflict", names.Of(s.Node)+" has the result "+s.Root.String())
		}
	case st.Rivals > 0:
		rows.Add("repeated", fmt.Sprintf("%s not count, because another run of the same task was preferred; see: meshnode job runs %s",
			quantity.CountAs(st.Rivals, "run does", "runs do"), st.Job))
	case st.Ambiguous && hasReports:
		rows.Add("repeated", "a task ran more than once; the output of one run counts")
	case st.Ambiguous:
		rows.Add("ambiguous", "runs of a task gave different results; the lowest CID counts")
	}

	rows.Add("reopened", names.Replace(st.Reopened))
	for _, c := range st.ChangedOutcomes {
		rows.Add("changed outcome", ChangedOutcome(st.Job, c))
	}
	return rows
}

// Subject names a job at the start of an error.
func Subject(st api.JobStatus) string {
	if st.Name == "" {
		return "job " + st.Job.String()
	}
	return "job " + st.Job.String() + " (" + termtext.Printable(st.Name) + ")"
}

// WithheldError returns the error of a job whose result is withheld.
func WithheldError(st api.JobStatus) error {
	return cause.WithHint(fmt.Errorf("%s has no result: %s", Subject(st), st.Error), Withheld(st))
}

// Withheld says what to do about a job whose result is withheld; see api.JobStatus.IsWithheld.
func Withheld(st api.JobStatus) string {
	switch {
	case len(st.Conflict) > 0:
		return fmt.Sprintf("see a result with: meshnode job result %[1]s --node NODE, and keep one with: meshnode job choose %[1]s --node NODE", st.Job)
	case st.Cause == protocol.CauseConflict:
		return "settle the conflict of that job with: meshnode job choose JOB --node NODE"
	}
	return "submit this job again; meshnode job result " + st.Job.String() + " --node NODE still prints what it has produced"
}

// ChangedOutcome describes a link from the view of one of its two jobs.
func ChangedOutcome(job protocol.CID, c api.ChangedOutcome) string {
	started := "started"
	if c.Uncertain {
		started = "may have started"
	}
	if c.Job == job {
		return fmt.Sprintf("this job %s after a failure of job %s, whose outcome has changed since", started, jobLabel(c.Earlier, c.EarlierName))
	}

	role := "dependent"
	if c.Retry {
		role = "retry"
	}
	return fmt.Sprintf("the %s %s %s after a failure that no longer counts, and was not undone", role, jobLabel(c.Job, c.Name), started)
}

func jobLabel(job protocol.CID, name string) string {
	if name == "" {
		return job.String()
	}
	return fmt.Sprintf("%s (%s)", job, termtext.Printable(name))
}
