package submit

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

// Engine runs this node's early jobs. The methods of engine.Engine document it.
type Engine interface {
	StartEarly(ctx context.Context, doc []byte, sources []peer.ID) error
	ResumeEarly(ctx context.Context) ([]protocol.CID, error)
	EndEarly(ctx context.Context, job protocol.CID)
	CommitFailed(ctx context.Context, job protocol.CID, why string)
	InputUse(ctx context.Context, job protocol.CID) (use scheduler.InputUse, changed <-chan struct{})
	Supply(ctx context.Context, job protocol.CID) (waits bool, relays []peer.ID)
	Fail(ctx context.Context, job protocol.CID, why string)
}

// EarlyConfig holds the dependencies of EarlyJobs. Every field is required.
type EarlyConfig struct {
	Cluster  *cluster.Cluster
	Store    *storage.Store
	Replicas *replica.Service
	Engine   Engine
	Group    *lifetime.Group
	Logger   *slog.Logger
}

// EarlyJobs keeps the inputs of this node's early jobs. It keeps those of a job until the job is
// committed, ends and needs them no more, or fails because they are gone.
//
// The special cases are:
//   - A job fails if an input file that it reads in place is overwritten before the node has stored it.
//   - After a restart, the node commits the job, or fails it if the inputs were never stored. Files that were
//     read in place are not reopened.
//   - The commit is reported only when its RPC has returned, because a coordinator may have given this node
//     the fact before the others.
//   - A script is committed without the delay, and even after a success, but not while this node is cut off.
type EarlyJobs struct {
	cfg EarlyConfig

	mu   sync.Mutex
	jobs map[protocol.CID]*earlyJob
}

// NewEarlyJobs returns an EarlyJobs and registers its RPC handler. It starts nothing.
func NewEarlyJobs(cfg EarlyConfig) *EarlyJobs {
	e := &EarlyJobs{cfg: cfg, jobs: map[protocol.CID]*earlyJob{}}
	rpc.Handle(cfg.Cluster.Wire, protocol.SecureCall, func(ctx context.Context, _ peer.ID, q *protocol.JobRef) (*protocol.PlainAnswer, error) {
		var err error
		if job := e.find(q.Job); job != nil {
			err = job.await(ctx)
		}
		return &protocol.PlainAnswer{}, err
	})
	return e
}

// start starts the early job that b has built. It releases b's hold.
func (e *EarlyJobs) start(ctx context.Context, m *protocol.Manifest, doc []byte, b *builder) error {
	sources, uncopied := []peer.ID{e.cfg.Cluster.ID()}, b.imported
	if b.imported < m.Bytes/2 && len(m.Stored) == 0 { // most of the input was stored earlier, and is still to be copied
		sources = e.cfg.Replicas.Find(ctx, replica.Query{Roots: m.Inputs}).OfAll(m.Inputs)
		if len(e.cfg.Cluster.Others(sources)) == 0 {
			uncopied += m.Bytes
		}
	}
	spreadBytes := int64(0)
	if b.upload.Spread() {
		spreadBytes = b.imported
	}
	job := e.add(m, doc, b.hold, spreadBytes) // first, so that Resume does not take it for an earlier one
	// A job that has started must be tracked, even if the caller is gone.
	if err := e.cfg.Engine.StartEarly(context.WithoutCancel(ctx), doc, sources); err != nil {
		e.cfg.Engine.Fail(context.WithoutCancel(ctx), job.id, err.Error())
		e.end(job)
		return err
	}
	if b.relayed {
		job.relayed = true
		if err := e.cfg.Replicas.JobInputs.Keep(job.id, m); err != nil {
			e.cfg.Logger.Warn("the files of an uncommitted job may not outlast a restart", "job", job.id, "error", err)
		}
	}

	delay := scheduler.CommitDelay(uncopied, e.cfg.Cluster.Nodes())
	if m.Traits().Scripts { // even a short one is committed
		delay = 0
	}
	e.keep(job, delay)
	return nil
}

// Resume tracks the jobs that were uncommitted when the node last stopped.
func (e *EarlyJobs) Resume(ctx context.Context) {
	ids, _ := e.cfg.Engine.ResumeEarly(ctx) // it fails only if the node is stopping
	for _, id := range ids {
		doc, err := e.cfg.Store.Get(ctx, id)
		if err != nil {
			continue
		}
		if m, err := protocol.OpenManifest(doc); err == nil && e.find(id) == nil {
			job := e.add(m, doc, e.cfg.Store.Hold(), 0)
			job.resumed = true
			e.keep(job, 0)
		}
	}
}

// Detach returns when a job no longer reads its local input files, and starts its commit. It does
// nothing unless the job is one of this node's early jobs.
func (e *EarlyJobs) Detach(ctx context.Context, id protocol.CID) error {
	job := e.find(id)
	if job == nil {
		return replica.CheckCID(id)
	}
	defer job.hurry()
	if use, _ := e.cfg.Engine.InputUse(ctx, id); !use.NeedCopies() {
		return nil
	}
	if job.spread > 0 {
		return job.await(ctx)
	}
	return job.snapshot(ctx)
}

// DetachAll implements repair.Submitter.
func (e *EarlyJobs) DetachAll(ctx context.Context) {
	for _, job := range e.all() {
		if err := e.Detach(ctx, job.id); err != nil {
			e.cfg.Logger.Warn("a job cannot continue after a restart", "job", job.id, "error", err)
		}
	}
}

// CommitAll implements repair.Submitter. A job that has its result needs no commit, because any
// coordinator can make it final.
func (e *EarlyJobs) CommitAll(ctx context.Context) (failures []error) {
	for _, job := range e.all() {
		if use, _ := e.cfg.Engine.InputUse(context.WithoutCancel(ctx), job.id); !use.NeedCopies() {
			continue
		}
		if err := job.await(ctx); err != nil {
			failures = append(failures, err)
		}
	}
	return failures
}

func (e *EarlyJobs) add(m *protocol.Manifest, doc []byte, hold *storage.Hold, spread int64) *earlyJob {
	job := &earlyJob{EarlyConfig: &e.cfg, id: protocol.JobID(doc), manifest: m, doc: doc, hold: hold, spread: spread, urgent: make(chan struct{}, 1)}
	job.unguard = e.cfg.Store.Guard(m.Bundle())
	job.next = &attempt{done: make(chan struct{})}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.jobs[job.id] = job
	return job
}

func (e *EarlyJobs) keep(job *earlyJob, delay time.Duration) {
	e.cfg.Group.Run(func(ctx context.Context) {
		defer e.end(job)
		job.run(ctx, delay)
	})
}

func (e *EarlyJobs) end(job *earlyJob) {
	e.cfg.Engine.EndEarly(e.cfg.Group.Context(), job.id)
	e.mu.Lock()
	delete(e.jobs, job.id)
	e.mu.Unlock()
	job.hold.Release()
	job.unguard()
	job.report(e.cfg.Group.Err(), true)
}

func (e *EarlyJobs) find(id protocol.CID) *earlyJob {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.jobs[id]
}

func (e *EarlyJobs) all() []*earlyJob {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.Collect(maps.Values(e.jobs))
}
