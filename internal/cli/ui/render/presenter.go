package render

import (
	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

// A presenter words one job in the terms of its kind. The commands and top only lay out what it returns.
//
// A more specific presenter wraps a more general one, and changes the fields that differ.
type presenter interface {
	summary() Summary
	description(names Names) Description
}

// presenterOf returns the presenter of a job's kind.
func presenterOf(st api.JobStatus) presenter {
	switch st.Kind() {
	case protocol.KindCommands:
		return commands{st}
	case protocol.KindScript:
		return script{st}
	case protocol.KindService:
		return service{st}
	case protocol.KindSchedule:
		return schedule{st}
	default:
		return dataflow{st}
	}
}

// Progress is how far a job is, in the unit that its user thinks in.
type Progress struct {
	Done, Total int
	Unit        string // in the singular
}

// Summary describes a job for a row of a table, or for a progress line.
type Summary struct {
	Progress
	Fraction string // the progress, for a table
	HasBar   bool   // the progress can be drawn as a bar

	// State is the job's word, and any remarks such as the number of failed commands; see jobquery.Word.
	State string
	// ShortState is like State for a narrow column.
	ShortState string
	// Troubled means that the job has failed, or has failures that still matter.
	Troubled bool
	// HeldUp means that the job's reason to wait, if it has one, is worth showing.
	HeldUp bool
	// NextStart says when the job starts or runs next. It is "" if no start lies ahead.
	NextStart string
}

// Summarize returns the summary of a job.
func Summarize(st api.JobStatus) Summary { return presenterOf(st).summary() }

// Description has the parts of a job's full status that depend on its kind. Any of them may be empty.
type Description struct {
	Progress Facts // the job's work and its input
	Result   Facts
	Runs     Facts // of a job that repeats
	Repeated Facts // what became of the tasks that ran more than once

	Order   string // how the job's tasks are ordered among others
	Retries string // when lost nodes fail the job

	// SoleTask is the job's only command, as STAGE/INDEX, while it runs.
	SoleTask string
	// Trouble is a text of any length that says why the job has failed, or keeps failing.
	Trouble string
}

// Describe returns the description of a job.
func Describe(st api.JobStatus, names Names) Description { return presenterOf(st).description(names) }
