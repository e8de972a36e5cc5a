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
)

// lookUpSecrets returns the secrets that the spec names. It fails with api.ErrInput.
func (b *builder) lookUpSecrets() ([]protocol.Secret, error) {
	spec := b.spec
	if len(spec.Secrets) == 0 {
		return nil, nil
	}
	if spec.Policy.Memo {
		return nil, fmt.Errorf("%w: --secret cannot be combined with --memo, because other members' jobs could reuse results that depend on the secret", api.ErrInput)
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

// seal encrypts secrets to the nodes that may run the job, and adds the envelope to its manifest. The
// envelope is replicated with the job's inputs, so the job does not need this node afterward.
func (b *builder) seal(ctx context.Context, m *protocol.Manifest, secrets []protocol.Secret) error {
	recipients, err := b.recipients(ctx, m)
	if err != nil {
		return err
	}
	sealed, err := secret.Seal(m, secrets, recipients)
	if err != nil {
		return err
	}
	envelope, err := b.hold.Add(ctx, protocol.CodecRaw, sealed)
	if err != nil {
		return fmt.Errorf("storing the job's secrets: %w", err)
	}
	m.Secrets = &protocol.Secrets{Envelope: envelope, Recipients: recipients}
	for _, s := range secrets {
		m.Secrets.Names = append(m.Secrets.Names, s.Name)
	}
	return nil
}

// recipients returns the live nodes of this region that can run all of a job's programs. It fails
// with api.ErrNoCapableNode.
func (s *Service) recipients(ctx context.Context, m *protocol.Manifest) ([]peer.ID, error) {
	whyNot := func(n *scheduler.Node) string {
		for stage := range m.Stages {
			if why := n.Can(scheduler.NeedsOf(m, stage)); why != "" {
				return why
			}
		}
		return ""
	}
	s.Cluster.Probe(ctx, s.Cluster.Alive(), cluster.DiscoverWait)
	nodes := s.Cluster.Nodes()
	var ids []peer.ID
	for _, n := range nodes {
		if whyNot(&n) == "" && len(ids) < protocol.MaxRecipients {
			ids = append(ids, n.ID)
		}
	}
	if len(ids) == 0 {
		err := fmt.Errorf("%w: none in this region can run all of its programs: %s", api.ErrNoCapableNode, scheduler.Reasons(nodes, whyNot))
		return nil, s.Cluster.ExplainBuilds(err, funcsOf(m))
	}
	return ids, nil
}
