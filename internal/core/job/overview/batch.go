package overview

import (
	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

// batch presents a job that ends by itself. The other presenters embed it, and override what differs.
type batch struct{}

func (batch) style() Style { return Style{Noun: "job", Followed: true} }

func (batch) renewal(protocol.CID) string { return "submit it again" }

func (batch) hasFailures(j api.JobStatus) bool { return j.CommandsFailed > 0 }

func (batch) lacksFailures(j api.JobStatus, known []api.CommandFailure) bool {
	return len(known) < min(j.CommandsFailed, api.MaxCommandFailures)
}

func (batch) currentFailures(known []api.CommandFailure) []api.CommandFailure { return known }

// forwards names the task unless the job has only one.
func (batch) forwards(j api.JobStatus, ports []api.Port, by forwarder) []Forward {
	return by.list(ports, func(api.Port) bool { return j.Parts > 1 })
}
