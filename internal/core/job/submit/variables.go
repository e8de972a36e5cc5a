package submit

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/task/secret"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// takeVariables removes from a new manifest the variables that must be sealed, and returns all of those.
func (b *builder) takeVariables(ctx context.Context, m *protocol.Manifest) (sealed []string, err error) {
	spec := b.spec
	if !runsUserPrograms(spec) || len(spec.Env)+len(spec.SealedEnv) == 0 {
		m.Env = nil
		return nil, nil
	}

	if spec.Policy.Memo || protocol.CheckSealedEnv(spec.Env) != nil {
		b.Cluster.Discover(ctx) // so that the levels are known
	}
	// A node of 0.6.0 refuses some envelopes. While the mesh has one, Env stays in clear text where that is needed.
	isUpgraded := b.Cluster.AllHave(protocol.LevelSealing)
	if spec.Policy.Memo && !isUpgraded && len(spec.SealedEnv) > 0 {
		return nil, fmt.Errorf("%w: sealed variables can be combined with --memo once all members are updated", api.ErrInput)
	}
	sealed = slices.Clone(spec.SealedEnv)
	m.Env = nil
	for _, pair := range spec.Env {
		name, _, _ := strings.Cut(pair, "=")
		wider := append(sealed, pair)
		isBeyondOlderNodes := !isUpgraded && needsLevelSealing(m, wider)
		if isBeyondOlderNodes || slices.Contains(spec.Unsealed, name) {
			m.Env = append(m.Env, pair)
		} else {
			sealed = wider
		}
	}

	if len(sealed) > 0 && needsLevelSealing(m, sealed) { // an older node may still join
		m.Require.Labels = append(slices.Clip(m.Require.Labels), protocol.LevelSealing.Label())
	}
	return sealed, nil
}

func needsLevelSealing(m *protocol.Manifest, sealed []string) bool {
	return m.Policy.Memo || protocol.CheckSealedEnv(sealed) != nil
}

// inheritSecrets returns the variables that an earlier job has sealed, and this node's current values of its secrets.
// It fails with api.ErrInput if this node may not or cannot have them.
func (s *Service) inheritSecrets(ctx context.Context, earlier *protocol.Manifest) (c secret.Contents, err error) {
	if earlier.Secrets == nil {
		return c, nil
	}
	names := earlier.Secrets.Stored()
	switch {
	case s.mayReadVariables(earlier):
	case len(names) > 0: // another member's programs must not get this node's secrets
		return c, fmt.Errorf("%w: the job uses secrets of node %s, so only its owner can retry it", api.ErrInput, earlier.Submitter)
	default:
		return c, fmt.Errorf("%w: the job's variables are sealed for the owner of node %s; retry it there, or submit the script again "+
			"with your own", api.ErrInput, earlier.Submitter)
	}

	if earlier.Secrets.Env {
		if c, err = s.openForRetry(ctx, earlier); err != nil {
			return c, err
		}
	}
	c.Secrets, err = s.Secrets.Lookup(names)
	return c, err
}

func (s *Service) mayReadVariables(m *protocol.Manifest) bool {
	isShared := m.Secrets.Shared && len(m.Secrets.Stored()) == 0
	return isShared || s.Cluster.ActsFor(s.Cluster.ID(), m.Submitter)
}

// openForRetry opens the envelope of the job that a manifest retries. The manifest still has that job's submitter.
func (s *Service) openForRetry(ctx context.Context, earlier *protocol.Manifest) (secret.Contents, error) {
	sealed, err := s.Store.Get(ctx, earlier.Secrets.Envelope)
	if err != nil {
		return secret.Contents{}, fmt.Errorf("reading the job's sealed variables: %w", err)
	}
	c, err := secret.Open(earlier, sealed, s.Cluster.Key())
	switch {
	case err == nil:
		return c, nil
	case !earlier.Secrets.Follows && !earlier.Secrets.Shared:
		return c, fmt.Errorf("%w: the job's variables are sealed for node %s and its first workers, as in every job with --secret "+
			"or --once; retry it there, or submit it again", api.ErrInput, earlier.Submitter)
	case earlier.Retry != nil: // this node has joined since
		c, err = s.Keys.OpenForRetry(ctx, earlier.Retry.Job, earlier.Region, sealed)
	}
	if err != nil {
		return c, fmt.Errorf("%w: no node that is online has the key of the job's sealed variables; start node %s, or "+
			"submit the job again", api.ErrInput, earlier.Submitter)
	}
	return c, nil
}

// OwnVariables returns the sealed variables of a job of this node's owner, except for those that look like credentials.
// It returns none for any other job, and if this node cannot open them by itself.
func (s *Service) OwnVariables(ctx context.Context, m *protocol.Manifest, get storage.Getter) []string {
	if m.Secrets == nil || !m.Secrets.Env || !s.mayReadVariables(m) {
		return nil
	}
	sealed, err := get.Get(ctx, m.Secrets.Envelope)
	if err != nil {
		return nil
	}
	c, _ := secret.Open(m, sealed, s.Cluster.Key()) // it is empty after an error
	return slices.DeleteFunc(c.Env, secret.MayHoldCredential)
}
