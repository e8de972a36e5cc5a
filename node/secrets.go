package node

import (
	"context"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/job/submit"
	"github.com/meshnode/meshnode/internal/core/task/secret"
	"github.com/meshnode/meshnode/protocol"
)

// SecretInfo describes a stored secret. See [api.SecretInfo].
type SecretInfo = api.SecretInfo

// Secrets holds the values that this node's jobs and pools can name in JobSpec.Secrets and
// CallSpec.Secrets. They are stored only on this node, encrypted with its key. A node that runs a
// program with a secret can read that secret.
type Secrets struct {
	store *secret.Store
	jobs  *submit.Service
}

// Secrets returns the secrets of this node.
func (n *Node) Secrets() *Secrets { return &Secrets{n.core.Secrets, n.core.Submit} }

// Set stores or replaces a secret. Jobs that were already submitted keep the old value. It fails
// with ErrInput unless name is a valid variable name and value is text of at most protocol.MaxSecret
// bytes.
func (s *Secrets) Set(name, value string) error { return s.store.Set(name, value) }

// List describes the secrets, sorted by name.
func (s *Secrets) List() ([]SecretInfo, error) { return s.store.List() }

// Remove removes a secret. Jobs that were already submitted keep it. It fails with ErrInput if there
// is no such secret.
func (s *Secrets) Remove(name string) error { return s.store.Remove(name) }

// RecordKey returns the key with which a Python job has encrypted the classes in its items and results. It fails with
// ErrNoAccess unless this node can read the job's variables, and with ErrInput for a job without such a key.
func (s *Secrets) RecordKey(ctx context.Context, job protocol.CID) (string, error) {
	return s.jobs.RecordKey(ctx, job)
}
