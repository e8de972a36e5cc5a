package jobtest

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// Service returns a new service of up to two replicas.
func Service(shares protocol.Access, replaces ...protocol.CID) *protocol.Manifest {
	spec := protocol.Service{Max: 2, Replaces: replaces}
	m := Manifest(spec.Tasks())
	m.Service = spec
	m.Policy.Script = true
	m.Access = shares
	m.Access.Port = 8000
	return m
}

// Sign makes a member the submitter of a manifest, stores it, and returns the job's ID.
func Sign(t testing.TB, by *clustertest.Member, store *storage.Store, m *protocol.Manifest) protocol.CID {
	t.Helper()
	m.Submitter = by.ID
	doc, err := protocol.SignManifest(*m, by.Cluster.Key())
	Must(t, err)
	job := protocol.JobID(doc)
	Must(t, store.Put(t.Context(), job, doc))
	return job
}

// States is a client.Local that reports the states that a test sets, and lists none. It is safe for concurrent use.
type States struct{ byJob sync.Map }

// Set sets the state of a job.
func (s *States) Set(st protocol.JobState) { s.byJob.Store(st.Job, st) }

// State returns the state of a job, or nil.
func (s *States) State(_ context.Context, job protocol.CID) *protocol.JobState {
	if st, known := s.byJob.Load(job); known {
		return new(st.(protocol.JobState))
	}
	return nil
}

// AwaitResumed returns at once.
func (*States) AwaitResumed(context.Context) error { return nil }

// AwaitMilestone returns at once.
func (*States) AwaitMilestone(context.Context, protocol.CID, bool, time.Duration) {}

// Home knows no job's region.
func (*States) Home(protocol.CID) (string, bool) { return "", false }

// Stalled returns no job.
func (*States) Stalled(context.Context) []protocol.JobState { return nil }

// List returns no job.
func (*States) List(context.Context, *protocol.JobList) ([]protocol.JobState, int) { return nil, 0 }

// Compare returns no comparison.
func (*States) Compare(context.Context, peer.ID, []protocol.JobVersion) (*protocol.Comparison, error) {
	return nil, nil
}
