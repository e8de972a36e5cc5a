package locate

import (
	"context"
	"fmt"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/job/rights"
	"github.com/meshnode/meshnode/protocol"
)

// errWholeService reports that a stream to one script was asked of a service.
var errWholeService = fmt.Errorf("%w: the job is a service; select one of its replicas, which meshnode job status lists", api.ErrUnknownTask)

// isWholeService reports whether the search is for a service that may still serve, and not for one of its replicas.
func (s *search) isWholeService(st api.JobStatus) bool {
	mayServe := !st.State.Ended() || st.Cause == protocol.CauseReplaced
	return st.Service != nil && s.task == "" && mayServe
}

// describeService does not wait for a replica, because a service may start its first one only for a request.
func (s *search) describeService(ctx context.Context, st api.JobStatus) (api.RunningTask, error) {
	m, err := s.manifest(ctx, st)
	if err != nil {
		return api.RunningTask{}, err
	}
	right := s.RightTo(m)
	if right == rights.None {
		return api.RunningTask{}, s.NotShared(s.job)
	}
	if err := s.checkRelease(ctx, s.job, s.workers(st)); err != nil {
		return api.RunningTask{}, err
	}
	return api.RunningTask{Job: s.job, Name: m.Name, Port: m.Access.Port, PortOnly: right == rights.Port, Service: true}, nil
}
