package webui

import (
	"slices"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/job/jobquery"
	"github.com/meshnode/meshnode/internal/core/job/overview"
	"github.com/meshnode/meshnode/protocol"
)

// The node's messages name jobs by their full IDs, for use in commands. The page has links instead. These functions
// change copies, because all requests share the cached values.

// displayed returns a job as the page shows it.
func displayed(j api.JobStatus) api.JobStatus {
	j.Waiting = overview.WithoutJobIDs(j.Waiting)
	if j.Cause == protocol.CauseDependency { // any other error may quote a program
		j.Error = overview.WithoutJobIDs(j.Error)
	}
	return j
}

func displayedJobs(jobs []api.JobStatus) []api.JobStatus {
	jobs = slices.Clone(jobs)
	for i, j := range jobs {
		jobs[i] = displayed(j)
	}
	return jobs
}

// stateWords returns the state of each job for people, by job.
func stateWords(jobs []api.JobStatus) map[string]string {
	words := make(map[string]string, len(jobs))
	for i := range jobs {
		words[jobs[i].Job.String()] = jobquery.Word(&jobs[i])
	}
	return words
}

func displayedStages(stages []api.StageShare) []api.StageShare {
	stages = slices.Clone(stages)
	for i, s := range stages {
		stages[i].Name = jobquery.StageLabel(s.Kind, s.Name)
	}
	return stages
}

// displayedFindings keeps the IDs in hints, which are commands.
func displayedFindings(findings []api.Finding) []api.Finding {
	findings = slices.Clone(findings)
	for i, f := range findings {
		if f.Check == "jobs" {
			findings[i].Text = overview.WithoutJobIDs(f.Text)
		}
	}
	return findings
}
