package submit

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/job/jobkey"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/internal/core/task/secret"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

// maxSubmitters bounds the members with which a job shares its variables. Those of its own region come first.
const maxSubmitters = 2 * protocol.MaxRecipients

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
	if !runsUserPrograms(spec) {
		return nil, fmt.Errorf("%w: the job runs only built-in operations, which read no secrets", api.ErrInput)
	}
	for _, e := range spec.Env {
		if name, _, _ := strings.Cut(e, "="); slices.Contains(spec.Secrets, name) {
			return nil, fmt.Errorf("%w: %s is both a secret and an environment variable; remove one of them", api.ErrInput, name)
		}
	}
	return b.Secrets.Lookup(spec.Secrets)
}

func runsUserPrograms(spec *api.JobSpec) bool {
	return slices.ContainsFunc(spec.Programs(), func(p *api.ProgramSpec) bool { return p.Kind != protocol.Builtin })
}

// withRetriers returns the recipients of a job, followed by the other members that may retry it, online or not.
func (s *Service) withRetriers(ctx context.Context, recipients []peer.ID, isShared bool) []peer.ID {
	c := s.Cluster
	members := c.Peers()
	if isShared && len(c.RegionContacts()) > 0 { // the owner's machines in other regions ask for the key instead
		members, _ = c.AllPeers(ctx) // the members of a silent region cannot retry the job
	}
	readers := slices.Clone(recipients)
	for _, member := range members[:min(len(members), maxSubmitters)] {
		mayRetry := c.ActsFor(member.ID, c.ID()) || isShared && c.MaySubmit(member.ID) == nil
		if mayRetry && !slices.Contains(recipients, member.ID) {
			readers = append(readers, member.ID)
		}
	}
	return readers
}

// seal encrypts secrets to the nodes that may run the job, and adds the envelope to its manifest. The
// envelope is replicated with the job's inputs, so the job does not need this node afterward.
func (s *Service) seal(ctx context.Context, hold *storage.Hold, m *protocol.Manifest, secrets secret.Contents) error {
	m.Secrets = nil // earlier recipients do not limit the new ones
	workers, refusal := s.recipients(ctx, m)
	follows := secrets.MayFollow() && !m.Policy.Once // the nodes of an at-most-once job are fixed
	if refusal != nil && !follows {
		return refusal
	}
	var recipients []peer.ID
	for _, n := range workers[:min(len(workers), protocol.MaxRecipients)] {
		recipients = append(recipients, n.ID)
	}
	if len(recipients) == 0 { // this node keeps the key, and the job is accepted or refused like one without variables
		recipients = []peer.ID{m.Submitter}
	}

	readers := recipients
	if secrets.MayFollow() {
		readers = s.withRetriers(ctx, recipients, secrets.IsShared())
	}
	sealed, err := secret.Seal(m, secrets, readers)
	if err != nil {
		return err
	}
	envelope, err := hold.Add(ctx, protocol.CodecRaw, sealed)
	if err != nil {
		return fmt.Errorf("storing the job's secrets: %w", err)
	}
	m.Secrets = secrets.Describe()
	m.Secrets.Envelope = envelope
	m.Secrets.Recipients = recipients
	m.Secrets.Follows = follows
	return nil
}

// recipients returns the live nodes of this region that can run all of a job's programs, and the absent ones if the
// job waits for them. If none of them is in service, it adds those of other regions. It fails with
// api.ErrNoCapableNode.
func (s *Service) recipients(ctx context.Context, m *protocol.Manifest) ([]scheduler.Node, error) {
	whyNot := func(n *scheduler.Node) string {
		for stage := range m.Stages {
			needs := scheduler.NeedsOf(m, stage)
			isAwaited := m.Policy.WaitForNode && !n.Guest && n.CanLater(needs)
			if why := n.Can(needs); why != "" && !isAwaited {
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
	isUnable := func(n scheduler.Node) bool { return whyNot(&n) != "" }
	capable := slices.DeleteFunc(slices.Clone(nodes), isUnable)
	isInService := func(n scheduler.Node) bool { return !n.Offline && !n.Draining }
	if !slices.ContainsFunc(capable, isInService) && jobkey.MayBorrow(m) {
		for _, n := range jobkey.RemoteNodes(ctx, s.Cluster) {
			if !isUnable(n) && (!n.Offline || m.Policy.WaitForNode) {
				capable = append(capable, n)
			}
		}
	}
	if len(capable) == 0 {
		err := fmt.Errorf("%w: none can run all of its programs: %s", api.ErrNoCapableNode, scheduler.Reasons(nodes, whyNot))
		err = protocol.WithLacks(err, scheduler.Lacks(nodes, m)...)
		return nil, s.Cluster.ExplainBuilds(err, funcsOf(m))
	}
	return capable, nil
}
