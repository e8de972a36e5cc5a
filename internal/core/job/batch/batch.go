// Package batch serves the jobs whose tasks are shell commands, those of "meshnode submit" and
// "meshnode each". It lists their commands, follows their output and reruns those that failed. It
// also tells this node's coordinators how the jobs that they wait for have ended, and keeps the
// inputs of their scripts and the files that those inherit.
//
// Everything works from any node. Call [Service.Run] once. All methods are safe for concurrent use.
// The methods of node.Batch with the same names document their errors.
package batch

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/base/merge"
	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/internal/core/data/fileset"
	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/internal/core/job/client"
	"github.com/meshnode/meshnode/internal/core/job/jobquery"
	"github.com/meshnode/meshnode/internal/core/job/submit"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

// parallelQueries bounds the queries and fetches that one operation runs at once.
const parallelQueries = 8

// Jobs queries jobs; see client.Client.
type Jobs interface {
	State(ctx context.Context, job protocol.CID) (protocol.JobState, error)
	Lookup(ctx context.Context, job protocol.CID) (protocol.JobState, error)
	CheckBasis(ctx context.Context, s protocol.JobState) protocol.JobState
	Track(job protocol.CID) *client.Tracker
	Runs(ctx context.Context, s protocol.JobState) []protocol.TaskRun
	StoppedRuns(ctx context.Context, s protocol.JobState) []protocol.TaskRun
	List(ctx context.Context, q jobquery.Query) (api.JobList, error)
	Withdraw(ctx context.Context, job protocol.CID, k protocol.Key) error
}

// Coordinators are the coordinators on this node; see engine.Engine.
type Coordinators interface {
	Dependencies(ctx context.Context) []protocol.CID
	ObserveDependency(ctx context.Context, job protocol.CID, st *protocol.JobState)
	Scripts(ctx context.Context) map[protocol.CID]*protocol.Manifest
	// A job stays among Scripts until both of these have been called for it, if it needs them.
	KeptAncestors(ctx context.Context, jobs []protocol.CID, asOf time.Time)
	RenewedInputs(ctx context.Context, jobs []protocol.CID)
}

// Checkpoints finds the checkpoints of scripts; see checkpoint.Service.
type Checkpoints interface {
	Has(ctx context.Context, job protocol.CID, m *protocol.Manifest, k protocol.Key) (bool, error)
	Fetch(ctx context.Context, job protocol.CID, m *protocol.Manifest, k protocol.Key) (root protocol.CID, release func(), err error)
	SavedAt(ctx context.Context, job protocol.CID, k protocol.Key, workers []peer.ID) time.Time
	Previous(ctx context.Context, root protocol.CID, put dag.Putter) (protocol.CID, error)
	Rebase(ctx context.Context, root protocol.CID, inputs merge.Listing, winner merge.Outcome, put dag.Putter) (
		_ protocol.CID, conflicts []string, err error)
	Files(ctx context.Context, root protocol.CID) ([]fileset.Entry, error)
	Report(ctx context.Context, root protocol.CID, e *shellcmd.Command, w io.Writer) error
	KeepInherited(ctx context.Context, job protocol.CID, m *protocol.Manifest, version int, root protocol.CID) error
	FetchInherited(ctx context.Context, job protocol.CID, m *protocol.Manifest) (root protocol.CID, release func(), err error)
}

// Service serves jobs of shell commands. Every field is required.
type Service struct {
	Cluster      *cluster.Cluster
	Store        *storage.Store
	Replicas     *replica.Service
	Jobs         Jobs
	Coordinators Coordinators
	Checkpoints  Checkpoints
	Submitter    *submit.Service
	Logger       *slog.Logger
}

// Run does this node's part for the jobs that it coordinates, until ctx is canceled.
func (s *Service) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { s.pollDependencies(ctx) })
	wg.Go(func() { s.keepInherited(ctx) })
	var leases map[protocol.CID]renewal
	for lifetime.Sleep(ctx, dependencyPoll) {
		leases = s.renewInputs(ctx, leases)
	}
}

// job is a job of shell commands. Its first stage runs one command in each task.
type job struct {
	state    protocol.JobState
	manifest *protocol.Manifest
	stage    *protocol.Stage
	get      storage.Getter // reads the job's inputs
	splits   *storage.Splits
}

// open returns a job. It fails with api.ErrInput if its tasks are not shell commands.
func (s *Service) open(ctx context.Context, id protocol.CID) (*job, error) {
	st, err := s.Jobs.State(ctx, id)
	if err != nil {
		return nil, err
	}
	return s.openAs(ctx, st)
}

// openAs is like open for a job whose state is known. It may have been removed.
func (s *Service) openAs(ctx context.Context, st protocol.JobState) (*job, error) {
	id := st.Job
	m, err := s.Replicas.Manifest(ctx, id, s.Cluster.Sources(st.Stewards))
	if err != nil {
		return nil, replica.NotFound(id, err)
	}
	stage := &m.Stages[0]
	if scheduler.DataStage(m) != 0 || len(stage.Steps) != 1 || !stage.Steps[0].Errands {
		return nil, fmt.Errorf("%w: job %s is not a job of meshnode submit or meshnode each", api.ErrInput, id)
	}
	return &job{state: st, manifest: m, stage: stage, get: s.Replicas.Getter(st.Stewards...), splits: storage.NewSplits()}, nil
}
