package main

import (
	"fmt"

	"github.com/meshnode/meshnode/node"
)

// jobProgress returns a job's progress in the unit that its user thinks in. A job of each counts
// commands, which leaves out the tasks that concatenate their reports.
func jobProgress(st node.JobStatus) (done, total int, unit string) {
	if st.Commands {
		return st.CommandsDone, st.Parts, "command"
	}
	return st.Done, st.Total, "task"
}

// jobFraction formats a job's progress for a table.
func jobFraction(st node.JobStatus) string {
	done, total, _ := jobProgress(st)
	return fmt.Sprintf("%d/%d", done, total)
}

// jobState formats a job's state. A failed command does not fail its job, so the state alone
// would look like success.
func jobState(st node.JobStatus) string {
	if st.CommandsFailed > 0 {
		return fmt.Sprintf("%s (%s failed)", st.State, count(st.CommandsFailed, "command"))
	}
	return string(st.State)
}

// commandsError returns an error if any command of the job has failed.
func commandsError(st node.JobStatus) error {
	if st.CommandsFailed == 0 {
		return nil
	}
	return hinted(fmt.Errorf("%d of %s failed", st.CommandsFailed, count(st.Parts, "command")),
		"see the failures with: meshnode job logs "+st.Job.String())
}
