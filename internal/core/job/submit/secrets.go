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

// lookUpSecrets returns the secrets that the spec names, and its sealed variables. It fails with api.ErrInput.
func (b *builder) lookUpSecrets() (c secret.Contents, err error) {
	spec := b.spec
	if len(spec.Secrets)+len(spec.SealedEnv) == 0 {
		return c, nil
	}
	if spec.Policy.Memo {
		return c, fmt.Errorf("%w: --secret cannot be combined with --memo, because other members' jobs could reuse results that depend on the secret",
			api.ErrInput)
	}
	if !slices.ContainsFunc(spec.Programs(), func(p *api.ProgramSpec) bool { return p.Kind != protocol.Builtin }) {
		return c, fmt.Errorf("%w: the job runs only built-in operations, which read no secrets", api.ErrInput)
	}
	for _, e := range spec.Env {
		if name, _, _ := strings.Cut(e, "="); slices.Contains(spec.Secrets, name) {
			return c, fmt.Errorf("%w: %s is both a secret and an environment variable, which every member can read; remove the variable", api.ErrInput, name)
		}
	}
	if err := protocol.CheckSealedEnv(spec.SealedEnv); err != nil {
		return c, fmt.Errorf("%w: %w", api.ErrInput, err)
	}
	c.Env = spec.SealedEnv
	c.Shared = spec.ShareSealedEnv
	c.Secrets, err = b.Secrets.Lookup(spec.Secrets)
	return c, err
}

// inheritSecrets returns the current values of the secrets that an earlier job used, and the variables
// that were sealed with them. It fails with api.ErrInput if another node submitted that job, whose
// programs would then get this node's secrets. The exception is a job that shares its variables with this node.
func (s *Service) inheritSecrets(ctx context.Context, earlier *protocol.Manifest) (c secret.Contents, err error) {
	switch {
	case earlier.Secrets == nil:
		return c, nil
	case earlier.Submitter != s.Cluster.ID() && len(earlier.Secrets.Stored()) == 0:
		return s.sharedVariables(ctx, earlier)
	case earlier.Submitter != s.Cluster.ID():
		return c, fmt.Errorf("%w: the job uses secrets of node %s, so only that node can retry it", api.ErrInput, earlier.Submitter)
	case earlier.Secrets.Env:
		sealed, err := s.Store.Get(ctx, earlier.Secrets.Envelope)
		if err != nil {
			return c, fmt.Errorf("reading the job's sealed variables: %w", err)
		}
		if c, err = secret.Open(earlier, sealed, s.Cluster.Key()); err != nil {
			return c, err
		}
	}
	c.Secrets, err = s.Secrets.Lookup(earlier.Secrets.Stored())
	return c, err
}

// sharedVariables returns the sealed variables of another node's job. It fails with api.ErrInput unless they are shared
// with this node.
func (s *Service) sharedVariables(ctx context.Context, earlier *protocol.Manifest) (secret.Contents, error) {
	if !earlier.Secrets.Shared {
		return secret.Contents{}, fmt.Errorf("%w: the job has sealed variables of node %s; retry it there, or submit the script again "+
			"with your own", api.ErrInput, earlier.Submitter)
	}
	sealed, err := s.Store.Get(ctx, earlier.Secrets.Envelope)
	if err != nil {
		return secret.Contents{}, fmt.Errorf("reading the job's sealed variables: %w", err)
	}
	c, err := secret.Open(earlier, sealed, s.Cluster.Key())
	if err != nil && earlier.Retry != nil { // this node has joined since
		c, err = s.Keys.OpenShared(ctx, earlier.Retry.Job, earlier.Region, sealed)
	}
	if err != nil {
		return secret.Contents{}, fmt.Errorf("%w: no node that is online has the key of the job's variables; start node %s, or "+
			"submit the job again with --env NAME, which needs no key", api.ErrInput, earlier.Submitter)
	}
	return c, nil
}

// withSubmitters returns the recipients of a job, followed by the other members that may submit jobs, online or not.
func (s *Service) withSubmitters(ctx context.Context, recipients []peer.ID) []peer.ID {
	members := s.Cluster.Peers()
	if len(s.Cluster.RegionContacts()) > 0 {
		members, _ = s.Cluster.AllPeers(ctx) // the members of a silent region cannot retry the job
	}
	readers := slices.Clone(recipients)
	for _, member := range members[:min(len(members), maxSubmitters)] {
		if s.Cluster.MaySubmit(member.ID) == nil && !slices.Contains(recipients, member.ID) {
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
	if secrets.IsShared() {
		readers = s.withSubmitters(ctx, recipients)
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
