package submit

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/internal/core/job/client"
	"github.com/meshnode/meshnode/internal/core/job/rights"
	"github.com/meshnode/meshnode/internal/core/job/service"
	"github.com/meshnode/meshnode/protocol"
)

// checkService rejects the options that contradict a service. The rest is checked with the manifest.
func checkService(s *api.JobSpec) error {
	var why string
	switch spec := s.Service; {
	case spec.IsZero() && (spec.Ready != "" || len(spec.Replaces) > 0):
		why = "--ready and --update need --replicas"
	case spec.IsZero() && spec.Sticky:
		why = "--sticky needs --replicas"
	case spec.IsZero():
		return nil
	case spec.Ready != "" && !service.ValidPath(spec.Ready):
		why = fmt.Sprintf("the check %.100q must be the path of a URL, such as /health", spec.Ready)
	default:
		return nil
	}
	return fmt.Errorf("%w: %s", api.ErrInput, why)
}

// errAfterService is the error for a job that would wait forever.
func errAfterService(job protocol.CID) error {
	return fmt.Errorf("%w: cannot wait for job %s to succeed, because it is a service, which runs until it is canceled or replaced; "+
		"--after-any waits for its end", api.ErrInput, job)
}

// linkVersions completes what an update says about the services that it names.
func (s *Service) linkVersions(ctx context.Context, spec *protocol.Service) (err error) {
	named := spec.Replaces
	if spec.Replaces, err = s.predecessors(ctx, named); err != nil {
		return err
	}
	spec.FormerOwners, err = s.formerOwners(ctx, named)
	return err
}

// predecessors returns all services that an update of the given ones replaces: those, and the open ones that they
// are still replacing. It fails with api.ErrInput and api.ErrNoAccess.
func (s *Service) predecessors(ctx context.Context, named []protocol.CID) (all []protocol.CID, err error) {
	var manifests []*protocol.Manifest
	for _, job := range named {
		m, err := s.openJob(ctx, job)
		if errors.Is(err, api.ErrEnded) || errors.Is(err, api.ErrUnknownJob) {
			return nil, fmt.Errorf("%w: cannot update job %s: %v; submit the service without --update", api.ErrInput, job, err)
		} else if err != nil {
			return nil, err
		}
		if err := s.mayUpdate(job, m); err != nil {
			return nil, err
		}
		all = append(all, job)
		manifests = append(manifests, m)
	}
	for _, m := range manifests {
		for _, job := range m.Service.Replaces {
			inherited, err := s.inheritsPredecessor(ctx, m, job)
			if err != nil {
				return nil, err
			}
			if inherited && !slices.Contains(all, job) {
				all = append(all, job)
			}
		}
	}
	if len(all) > protocol.MaxReplaced {
		return nil, fmt.Errorf("%w: %d earlier versions of the service are still open, but an update can replace at most %d; "+
			"cancel those that never became ready", api.ErrInput, len(all), protocol.MaxReplaced)
	}
	return all, nil
}

// inheritsPredecessor reports whether an update of the service m also replaces a job that m names. The submitter
// of m may have named any job, and must not end it with the rights of this node.
func (s *Service) inheritsPredecessor(ctx context.Context, m *protocol.Manifest, job protocol.CID) (bool, error) {
	earlier, err := s.openJob(ctx, job)
	switch {
	case errors.Is(err, api.ErrEnded), errors.Is(err, api.ErrUnknownJob) && !client.MayReturn(err):
		return false, nil
	case err != nil: // it is out of reach, so only its owner's own check at the submission of m counts
		return s.Cluster.ActsFor(s.Cluster.ID(), m.Submitter), nil
	case !rights.Replaces(s.Cluster, m, job, earlier):
		return false, nil
	}
	return true, s.mayUpdate(job, earlier)
}

// formerOwners returns protocol.Service.FormerOwners for an update of the given services, which predecessors has
// accepted. Only an admin's list carries over, because any other submitter may have invented one.
func (s *Service) formerOwners(ctx context.Context, named []protocol.CID) (owners []peer.ID, err error) {
	for _, job := range named {
		m, err := s.Replicas.Manifest(ctx, job, s.Cluster.Sources(nil))
		if err != nil {
			return nil, replica.NotFound(job, err)
		}
		if rights.MayAdopt(s.Cluster, m, s.Cluster.ID()) {
			owners = append(owners, m.Submitter)
		}
		if slices.Contains(s.Cluster.SignedRoles(m.Submitter), protocol.RoleAdmin) {
			owners = append(owners, m.Service.FormerOwners...)
		}
	}
	return owners[:min(len(owners), protocol.MaxReplaced)], nil
}

// openJob returns the manifest of a job. It fails with api.ErrEnded if the job has ended.
func (s *Service) openJob(ctx context.Context, job protocol.CID) (*protocol.Manifest, error) {
	st, err := s.JobState(ctx, job)
	if err != nil {
		return nil, err
	}
	if st.State.Ended() {
		return nil, api.ErrEnded
	}
	m, err := s.Replicas.Manifest(ctx, job, s.Cluster.Sources(st.Stewards))
	return m, replica.NotFound(job, err)
}

// mayUpdate fails unless a job is a service that this node may replace.
func (s *Service) mayUpdate(job protocol.CID, m *protocol.Manifest) error {
	switch {
	case m.Service.IsZero():
		return fmt.Errorf("%w: job %s is not a service, so it cannot be updated; cancel it instead", api.ErrInput, job)
	case !rights.MayUpdate(s.Cluster, m, s.Cluster.ID()):
		return fmt.Errorf("%w: only the owner of job %s, or a member that may enter it, can update it; "+
			"an admin can once its submitter is removed", api.ErrNoAccess, job)
	}
	return nil
}
