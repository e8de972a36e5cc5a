package submit

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/exec/secret"
	"github.com/meshnode/meshnode/internal/net/cluster"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

// lookUpSecrets returns the secrets that the spec names. It fails with api.ErrInput.
func (b *builder) lookUpSecrets() ([]protocol.Secret, error) {
	spec := b.spec
	if len(spec.Secrets) == 0 {
		return nil, nil
	}
	if spec.Policy.Memo {
		return nil, fmt.Errorf("%w: --secret cannot be combined with --memo, because other members' jobs could reuse results that depend on the secret",
			api.ErrInput)
	}
	if !slices.ContainsFunc(spec.Programs(), func(p *api.ProgramSpec) bool { return p.Kind != protocol.Builtin }) {
		return nil, fmt.Errorf("%w: the job runs only built-in operations, which read no secrets", api.ErrInput)
	}
	for _, e := range spec.Env {
		if name, _, _ := strings.Cut(e, "="); slices.Contains(spec.Secrets, name) {
			return nil, fmt.Errorf("%w: %s is both a secret and an environment variable, which every member can read; remove the variable", api.ErrInput, name)
		}
	}
	return b.Secrets.Lookup(spec.Secrets)
}

// inheritSecrets returns the current values of the secrets that an earlier job used. It fails with
// api.ErrInput if another node submitted that job, whose programs would then get this node's secrets.
func (s *Service) inheritSecrets(earlier *protocol.Manifest) ([]protocol.Secret, error) {
	switch {
	case earlier.Secrets == nil:
		return nil, nil
	case earlier.Submitter != s.Cluster.ID():
		return nil, fmt.Errorf("%w: the job uses secrets of node %s, so only that node can retry it", api.ErrInput, earlier.Submitter)
	}
	return s.Secrets.Lookup(earlier.Secrets.Names)
}

// seal encrypts secrets to the nodes that may run the job, and adds the envelope to its manifest. The
// envelope is replicated with the job's inputs, so the job does not need this node afterward.
func (s *Service) seal(ctx context.Context, hold *storage.Hold, m *protocol.Manifest, secrets []protocol.Secret) error {
	m.Secrets = nil // earlier recipients do not limit the new ones
	recipients, err := s.recipients(ctx, m)
	if err != nil {
		return err
	}
	sealed, err := secret.Seal(m, secrets, recipients)
	if err != nil {
		return err
	}
	envelope, err := hold.Add(ctx, protocol.CodecRaw, sealed)
	if err != nil {
		return fmt.Errorf("storing the job's secrets: %w", err)
	}
	m.Secrets = &protocol.Secrets{Envelope: envelope, Recipients: recipients}
	for _, one := range secrets {
		m.Secrets.Names = append(m.Secrets.Names, one.Name)
	}
	return nil
}

// recipients returns the live nodes of this region that can run all of a job's programs, and the
// absent ones if the job waits for them. It fails with api.ErrNoCapableNode.
func (s *Service) recipients(ctx context.Context, m *protocol.Manifest) ([]peer.ID, error) {
	whyNot := func(n *scheduler.Node) string {
		for stage := range m.Stages {
			needs := scheduler.NeedsOf(m, stage)
			if why := n.Can(needs); why != "" && !(m.Policy.WaitForNode && n.CanLater(needs)) {
				return why
			}
		}
		return ""
	}
	s.Cluster.Probe(ctx, s.Cluster.Alive(), cluster.DiscoverWait)
	nodes := s.Cluster.Nodes()
	if m.Policy.WaitForNode {
		nodes = append(nodes, s.Cluster.Absent()...)
	}
	var ids []peer.ID
	for _, n := range nodes {
		if whyNot(&n) == "" && len(ids) < protocol.MaxRecipients {
			ids = append(ids, n.ID)
		}
	}
	if len(ids) == 0 {
		err := fmt.Errorf("%w: none in this region can run all of its programs: %s", api.ErrNoCapableNode, scheduler.Reasons(nodes, whyNot))
		err = protocol.WithLacks(err, scheduler.Lacks(nodes, m)...)
		return nil, s.Cluster.ExplainBuilds(err, funcsOf(m))
	}
	return ids, nil
}
