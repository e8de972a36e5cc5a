package client

import (
	"fmt"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

// currentView returns the one of two views of an open service that its active coordinator has reported, or nil.
// Only that one knows how many replicas are wanted.
func currentView(a, b *protocol.JobState) *protocol.JobState {
	switch {
	case a.Service == nil || b.Service == nil, a.State.Ended() || b.State.Ended():
		return nil
	case a.Service.Current == b.Service.Current:
		return nil
	case a.Service.Current:
		return a
	}
	return b
}

func serviceStatusOf(s *protocol.ServiceState) *api.ServiceStatus {
	if s == nil {
		return nil
	}
	return &api.ServiceStatus{
		Min: s.Min, Max: s.Max, Wanted: s.Wanted, Running: s.Running, Ready: s.Ready,
		Restarts: s.Restarts, CrashLoop: s.CrashLoop, Successor: s.Successor,
	}
}

// replicasChanged reports whether a waiter receives a change of a service. Either status may be nil.
func replicasChanged(a, b *api.ServiceStatus) bool {
	if a == nil || b == nil {
		return a != b
	}
	return a.Ready != b.Ready || a.Wanted != b.Wanted || a.Restarts != b.Restarts
}

// adaptToService returns the fact with which a user ends a job or a task, as it applies to that job.
func adaptToService(f protocol.Fact, s *protocol.JobState) (protocol.Fact, error) {
	switch {
	case s.Service == nil:
	case f.Run != nil:
		return f, fmt.Errorf("%w: job %s is a service, whose replicas cannot be canceled singly; "+
			"cancel the whole job, or change their number with meshnode submit --update", api.ErrInput, f.Job)
	case f.Kind == protocol.Stopped: // its running tasks would never finish
		f.Kind = protocol.Cancelled
	}
	return f, nil
}

func errNoResult(job protocol.CID) error {
	return fmt.Errorf("%w: job %s is a service, which has no result; see its output with meshnode job logs", api.ErrInput, job)
}
