// Package overview decides what the monitors say about jobs: which waits are expected, which failures to describe,
// and how to reach a job's ports. The web page, top and doctor share it, so that they agree.
//
// Whatever depends on a job's kind is decided by the presenter of that kind; see presenter.go. Package render
// words those decisions for a terminal, with presenters of its own.
//
// All functions are pure, except that ReadScript queries the source that it is given.
package overview

import (
	"regexp"

	"github.com/meshnode/meshnode/protocol"
)

// WaitsAsPlanned reports whether a job waits for what its submitter has asked for: a time, or another job.
func WaitsAsPlanned(cause protocol.Cause, waiting string) bool {
	return waiting != "" && (cause == protocol.CauseStartTime || cause == protocol.CauseDependency)
}

var (
	// namedJob matches a job's ID and name in a message.
	namedJob = regexp.MustCompile(`job baf\w+ \(("(?:[^"\\]|\\.)*")\)`)
	// jobID matches a job's ID, and captures the end by which the monitors show it.
	jobID = regexp.MustCompile(`\bbafy[a-z2-7]{47}([a-z2-7]{8})\b`)
)

// WithJobNames replaces the IDs in a message of the jobs that it also names.
func WithJobNames(text string) string { return namedJob.ReplaceAllString(text, "$1") }

// WithoutJobIDs is like WithJobNames, and abbreviates the remaining IDs.
func WithoutJobIDs(text string) string {
	return jobID.ReplaceAllString(WithShortCommands(WithJobNames(text)), "...$1")
}
