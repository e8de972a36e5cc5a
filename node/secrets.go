package node

import (
	"context"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/exec/secret"
	"github.com/meshnode/meshnode/internal/job/jobkey"
	"github.com/meshnode/meshnode/internal/job/jobquery"
	"github.com/meshnode/meshnode/protocol"
)

// secretsFile holds a node's secrets, in its directory.
const secretsFile = "secrets.age"

// SecretInfo describes a stored secret. See [api.SecretInfo].
type SecretInfo = api.SecretInfo

// Secrets holds the values that this node's jobs and pools can name in JobSpec.Secrets and
// CallSpec.Secrets. They are stored only on this node, encrypted with its key. A node that runs a
// program with a secret can read that secret.
type Secrets struct{ store *secret.Store }

// Secrets returns the secrets of this node.
func (n *Node) Secrets() *Secrets { return &Secrets{n.secrets} }

// Set stores or replaces a secret. Jobs that were already submitted keep the old value. It fails
// with ErrInput unless name is a valid variable name and value is text of at most protocol.MaxSecret
// bytes.
func (s *Secrets) Set(name, value string) error { return s.store.Set(name, value) }

// List describes the secrets, sorted by name.
func (s *Secrets) List() ([]SecretInfo, error) { return s.store.List() }

// Remove removes a secret. Jobs that were already submitted keep it. It fails with ErrInput if there
// is no such secret.
func (s *Secrets) Remove(name string) error { return s.store.Remove(name) }

// openJobKeys creates the service that passes on the keys of jobs' variables. The caller sets its coordinators, and
// n.jobs, before the node starts.
func (n *Node) openJobKeys(keyring *secret.Keyring) {
	n.jobKeys = jobkey.New(jobkey.Config{
		Cluster: n.cluster, Keyring: keyring, Group: n.group, Logger: n.cfg.Logger,
		Read: func(ctx context.Context, block protocol.CID, preferred []peer.ID) ([]byte, error) {
			return n.replicas.Streamer(preferred...).Get(ctx, block)
		},
		Lookup: func(ctx context.Context, job protocol.CID) (protocol.JobState, error) { return n.jobs.Lookup(ctx, job) },
		OpenJobs: func(ctx context.Context) (api.JobList, error) {
			return n.jobs.List(ctx, jobquery.Query{Filter: protocol.JobFilter{Phases: protocol.PhaseOpen}})
		},
	})
}
