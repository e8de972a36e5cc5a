package overview

import (
	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

// A presenter decides what the monitors show of the jobs of one kind. The exported functions of the same names
// document its methods.
type presenter interface {
	style() Style
	renewal(job protocol.CID) string
	hasFailures(j api.JobStatus) bool
	lacksFailures(j api.JobStatus, known []api.CommandFailure) bool
	currentFailures(known []api.CommandFailure) []api.CommandFailure
	// forwards returns the ways into a job that has not ended.
	forwards(j api.JobStatus, ports []api.Port, by forwarder) []Forward
}

// presenters has one for each kind. The monitors treat all jobs alike that end by themselves.
var presenters = [...]presenter{
	protocol.KindDataflow: batch{},
	protocol.KindCommands: batch{},
	protocol.KindScript:   batch{},
	protocol.KindService:  service{},
	protocol.KindSchedule: schedule{},
}

// Style is how the monitors treat all jobs of one kind.
type Style struct {
	// Noun is what a message calls such a job.
	Noun string
	// Followed means that a monitor collects the runs of a running job before a user opens it, for a timeline and
	// an estimate of the remaining time. A monitor follows only a few jobs at once.
	Followed bool
	// NeedsStatus means that the status in an api.Explanation lacks details that a monitor shows.
	NeedsStatus bool
}

// StyleOf returns the style of a kind of job.
func StyleOf(kind protocol.Kind) Style { return presenters[kind].style() }

// Renewal tells a user what to do about a job that is about to expire.
func Renewal(kind protocol.Kind, job protocol.CID) string { return presenters[kind].renewal(job) }

// HasFailures reports whether a job has failed commands or items that still matter.
func HasFailures(j api.JobStatus) bool { return presenters[j.Kind()].hasFailures(j) }

// LacksFailures reports whether the node may describe other failures of a job than the known ones.
func LacksFailures(j api.JobStatus, known []api.CommandFailure) bool {
	return presenters[j.Kind()].lacksFailures(j, known)
}

// CurrentFailures returns those of a job's known failures that still matter.
func CurrentFailures(j api.JobStatus, known []api.CommandFailure) []api.CommandFailure {
	return presenters[j.Kind()].currentFailures(known)
}
