package render

import (
	"fmt"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/protocol"
)

// repeatedFacts says what became of the tasks of a job that ran more than once, and of its earlier outcome.
func repeatedFacts(st api.JobStatus, names Names) (rows Facts) {
	// The reports of commands and items include timings, so two runs always differ.
	hasReports := st.Commands || st.Items > 0
	switch {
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

// ChangedOutcome describes a link from the view of one of its two jobs.
func ChangedOutcome(job protocol.CID, c api.ChangedOutcome) string {
	switch {
	case c.Files && c.Job == job:
		return fmt.Sprintf("job %s has succeeded twice, and this job may have used the files of the run that does not count; "+
			"to be sure, submit this job again", jobLabel(c.Earlier, c.EarlierName))
	case c.Files:
		return fmt.Sprintf("the dependent %s may have used the files of a run that does not count", jobLabel(c.Job, c.Name))
	}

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
