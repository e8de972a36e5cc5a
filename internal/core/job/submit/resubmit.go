package submit

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/job/rights"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
)

// Resubmit submits a new job that is derived from an earlier job's manifest. The new job belongs to
// this node, and may run and is kept for as long as the earlier one. The caller must keep the
// manifest's closure from garbage collection until Resubmit returns. It fails as Submit does.
func (s *Service) Resubmit(ctx context.Context, m protocol.Manifest) (protocol.CID, error) {
	if err := s.Cluster.MaySubmit(s.Cluster.ID()); err != nil {
		return "", err
	}
	if err := s.checkDependencies(ctx, m.After, m.Conditions); err != nil {
		return "", err
	}
	if m.Schedule.Begin.Before(s.Cluster.Clock.Now()) {
		m.Schedule = protocol.Schedule{}
	}
	if err := FindMounts(ctx, s.Stat, m.Require.Mounts); err != nil {
		return "", err
	}
	secrets, err := s.inheritSecrets(ctx, &m)
	if err != nil {
		return "", err
	}
	now := s.Cluster.Clock.Local()
	life := min(m.KeepUntil.Sub(m.Created), protocol.MaxLife)
	runTime := min(m.RunUntil.Sub(m.Created), life)
	m.Created = now
	m.RunUntil = now.Add(runTime)
	m.KeepUntil = now.Add(life)
	m.Version = manifestVersion()
	m.Nonce = make([]byte, 16)
	_, _ = rand.Read(m.Nonce) // never fails
	m.Access = rights.Inherit(s.Cluster, &m, s.Cluster.ID())
	m.Submitter = s.Cluster.ID()
	m.Region = s.Cluster.Region()
	m.Chosen = nil
	m.Early = false
	hold := s.Store.Hold() // until other nodes have the envelope
	defer hold.Release()
	if err := s.bind(ctx, hold, &m, secrets); err != nil {
		return "", err
	}
	doc, err := s.sign(&m)
	if err != nil {
		return "", err
	}
	return s.deliverOrCancel(ctx, &m, doc)
}

// checkDependencies fails with api.ErrInput if a job is unknown, because it could never finish. For the
// same reason, it has the submitter of an uncommitted job commit it.
func (s *Service) checkDependencies(ctx context.Context, jobs []protocol.CID, conditions []protocol.Condition) error {
	if len(jobs) > protocol.MaxAfter {
		return fmt.Errorf("%w: a job may wait for at most %d other jobs, not %d", api.ErrInput, protocol.MaxAfter, len(jobs))
	}
	for i, job := range jobs {
		mustSucceed := i >= len(conditions) || conditions[i] == protocol.AfterSuccess
		switch st, err := s.JobState(ctx, job); {
		case errors.Is(err, api.ErrUnknownJob):
			return fmt.Errorf("%w: cannot wait for an %v", api.ErrInput, err)
		case err != nil:
			return err
		case st.Service != nil && mustSucceed:
			return errAfterService(job)
		case st.Uncommitted && !st.State.Ended():
			if _, err := rpc.Ask(ctx, s.Cluster.Wire, st.Submitter, protocol.SecureCall, &protocol.JobRef{Job: job}, rpc.HoldWait); err != nil {
				return fmt.Errorf("cannot wait for job %s, whose inputs are only on node %s: %w", job, st.Submitter, err)
			}
		}
	}
	return nil
}
