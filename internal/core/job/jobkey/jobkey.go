// Package jobkey makes the sealed variables of a job follow it to nodes that were not among their first recipients.
//
// The job's coordinators ask each live node that meets its requirements to get the key of the variables, and name the
// nodes that have it. One of those checks the requirements again, and wraps the key for the node that asks. The
// coordinators never see the key, and offer tasks only to the nodes that have confirmed it.
//
// Create the service with [New] and call [Service.Run] once. It is safe for concurrent use.
package jobkey

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/internal/core/task/secret"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

const (
	// spreadEvery is how often a coordinator looks for nodes that can now get a key, for example because its holder
	// has returned. A node that joins is asked at once.
	spreadEvery = 5 * time.Second
	// expireEvery is how often a node deletes the keys of expired jobs.
	expireEvery = time.Hour
)

// Job is an open job whose variables follow it.
type Job struct {
	ID       protocol.CID
	Manifest *protocol.Manifest
	Nodes    []scheduler.Node // the live nodes of its region and its borrowed workers; read-only
}

// Coordinators are this node's coordinators; see engine.Engine.
type Coordinators interface {
	// FollowedJobs returns the jobs that this node coordinates, actively or not.
	FollowedJobs(context.Context) []Job
	// SyncLedger also renews a coordinator's view of the nodes.
	SyncLedger(ctx context.Context, job protocol.CID)
}

// Config holds the dependencies of a Service. Every field is required.
type Config struct {
	Cluster *cluster.Cluster
	Keyring *secret.Keyring
	// Read returns a block from this node, the preferred ones or any other of this region, and does not store it.
	Read func(ctx context.Context, block protocol.CID, preferred []peer.ID) ([]byte, error)
	// Lookup returns the state of a job, and OpenJobs the open jobs of all regions; see client.Client.
	Lookup   func(ctx context.Context, job protocol.CID) (protocol.JobState, error)
	OpenJobs func(context.Context) (api.JobList, error)
	Group    *lifetime.Group
	Logger   *slog.Logger
}

// Service passes on the keys of jobs.
type Service struct {
	// Coordinators must be set before Run.
	Coordinators Coordinators

	cfg     Config
	known   directory
	hasJobs atomic.Bool   // some job may need a key to be passed on
	wake    chan struct{} // makes Run look at the jobs now
	asking  sync.Map      // peer.ID -> true while requests to it are in flight
}

// New returns a Service and registers its RPC handlers. It starts nothing.
func New(cfg Config) *Service {
	s := &Service{cfg: cfg, wake: make(chan struct{}, 1)}
	rpc.Handle(cfg.Cluster.Wire, obtainCall, s.obtain)
	rpc.Handle(cfg.Cluster.Wire, wrapCall, s.wrap)
	return s
}

// Run spreads the keys of the jobs that this node coordinates, and deletes those of expired jobs, until ctx is
// canceled.
func (s *Service) Run(ctx context.Context) {
	var expired time.Time
	for lifetime.Rest(ctx, spreadEvery, s.wake) {
		if s.hasJobs.Swap(false) {
			s.spread(ctx)
		}
		if time.Since(expired) < expireEvery {
			continue
		}
		expired = time.Now()
		// The grace covers a clock that has not been compared with the mesh's yet.
		if err := s.cfg.Keyring.Expire(s.cfg.Cluster.Clock.Now().Add(-expireEvery)); err != nil {
			s.cfg.Logger.Warn("failed to delete the keys of expired jobs", "error", err)
		}
	}
}

func (s *Service) wakeUp() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}
