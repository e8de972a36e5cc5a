package overview

import (
	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

// schedule presents a script that runs at given times. A failed run matters only until a later one has ended.
type schedule struct{ batch }

func (schedule) style() Style { return Style{Noun: "schedule", Followed: true} }

func (schedule) renewal(job protocol.CID) string {
	return "submit it again, and cancel this one with: meshnode job cancel " + job.String()
}

func (schedule) hasFailures(j api.JobStatus) bool { return j.Schedule.LatestFailed }

// lacksFailures distrusts the known failures until the schedule ends, because it keeps replacing its runs.
func (s schedule) lacksFailures(j api.JobStatus, known []api.CommandFailure) bool {
	if j.CommandsFailed > 0 && !j.State.Ended() {
		return true
	}
	return s.batch.lacksFailures(j, known)
}

// currentFailures returns the latest failed run, which the node lists first.
func (schedule) currentFailures(known []api.CommandFailure) []api.CommandFailure {
	return known[:min(len(known), 1)]
}
