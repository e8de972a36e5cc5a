package submit

import (
	"context"
	"fmt"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/internal/core/task/secret"
	"github.com/meshnode/meshnode/protocol"
)

// recordKeyVariable is the sealed variable with the key of the code in a Python job's record and results.
// python/meshnode/_jobs/cipher.py has the same name.
const recordKeyVariable = "_MESHNODE_RECORD_SEED"

// RecordKey returns the value of a job's recordKeyVariable. It fails with api.ErrNoAccess unless this node can read
// the job's variables, and with api.ErrInput if the job has no such key.
func (s *Service) RecordKey(ctx context.Context, job protocol.CID) (string, error) {
	st, err := s.JobState(ctx, job)
	if err != nil {
		return "", err
	}
	m, err := s.Replicas.Manifest(ctx, job, s.Cluster.Sources(st.Stewards))
	if err != nil {
		return "", replica.NotFound(job, err)
	}
	errNoKey := fmt.Errorf("%w: job %s has no key for its record", api.ErrInput, job)
	if !m.Record.Defined() || m.Secrets == nil {
		return "", errNoKey
	}

	sealed, err := s.Replicas.Getter(st.Stewards...).Get(ctx, m.Secrets.Envelope)
	if err != nil {
		return "", fmt.Errorf("reading the job's sealed variables: %w", err)
	}
	c, err := secret.Open(m, sealed, s.Cluster.Key())
	if err != nil && m.Secrets.Follows { // this node may have joined since
		c, err = s.Keys.OpenForRetry(ctx, job, m.Region, sealed)
	}
	if err != nil {
		return "", fmt.Errorf("%w: this node cannot read the sealed variables of the job of node %s", api.ErrNoAccess, m.Submitter)
	}

	for _, pair := range c.Env {
		if key, found := strings.CutPrefix(pair, recordKeyVariable+"="); found {
			return key, nil
		}
	}
	return "", errNoKey
}
