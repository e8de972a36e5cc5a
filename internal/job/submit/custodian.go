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
	"github.com/meshnode/meshnode/internal/data/replica"
	"github.com/meshnode/meshnode/internal/net/cluster"
	"github.com/meshnode/meshnode/internal/net/rpc"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

// Engine runs this node's early jobs. The methods of engine.Engine document it.
type Engine interface {
	StartEarly(ctx context.Context, doc []byte, sources []peer.ID) error
	ResumeCustody(ctx context.Context) ([]protocol.CID, error)
	EndCustody(ctx context.Context, job protocol.CID)
	CommitFailed(ctx context.Context, job protocol.CID, why string)
	InputUse(ctx context.Context, job protocol.CID) (use scheduler.InputUse, changed <-chan struct{})
	Fail(ctx context.Context, job protocol.CID, why string)
}

// CustodianConfig holds the dependencies of a Custodian. Every field is required.
type CustodianConfig struct {
	Cluster  *cluster.Cluster
	Store    *storage.Store
	Replicas *replica.Service
	Engine   Engine
	Group    *lifetime.Group
	Logger   *slog.Logger
}

// Custodian keeps the inputs of this node's early jobs. Each custody ends in one of three ways: the
// job is committed, it ends and needs its inputs no more, or it fails because they are gone.
type Custodian struct {
	cfg CustodianConfig

	mu   sync.Mutex
	jobs map[protocol.CID]*custody
}

// NewCustodian returns a Custodian and registers its RPC handler. It starts nothing.
func NewCustodian(cfg CustodianConfig) *Custodian {
	c := &Custodian{cfg: cfg, jobs: map[protocol.CID]*custody{}}
	rpc.Handle(cfg.Cluster.Wire, protocol.SecureCall, func(ctx context.Context, _ peer.ID, q *protocol.JobRef) (*protocol.PlainAnswer, error) {
		var err error
		if job := c.find(q.Job); job != nil {
			err = job.await(ctx)
		}
		return &protocol.PlainAnswer{}, err
	})
	return c
}

// start starts an early job that has imported so many bytes into hold. It releases the hold. Spread means
// that they are to be spread.
func (c *Custodian) start(ctx context.Context, m *protocol.Manifest, doc []byte, hold *storage.Hold, imported int64, spread bool) error {
	sources, uncopied := []peer.ID{c.cfg.Cluster.ID()}, imported
	if imported < m.Bytes/2 && len(m.Stored) == 0 { // most of the input was stored earlier, and is still to be copied
		sources = c.cfg.Replicas.Find(ctx, replica.Query{Roots: m.Inputs}).OfAll(m.Inputs)
		if len(c.cfg.Cluster.Others(sources)) == 0 {
			uncopied += m.Bytes
		}
	}
	spreadBytes := int64(0)
	if spread {
		spreadBytes = imported
	}
	job := c.add(m, doc, hold, spreadBytes) // first, so that Resume does not take it for an earlier one
	// A job that has started must have a custodian, even if the caller is gone.
	if err := c.cfg.Engine.StartEarly(context.WithoutCancel(ctx), doc, sources); err != nil {
		c.cfg.Engine.Fail(context.WithoutCancel(ctx), job.id, err.Error())
		c.end(job)
		return err
	}
	c.keep(job, scheduler.CommitDelay(uncopied, c.cfg.Cluster.Nodes()))
	return nil
}

// Resume takes custody of the jobs that were uncommitted when the node last stopped.
func (c *Custodian) Resume(ctx context.Context) {
	ids, _ := c.cfg.Engine.ResumeCustody(ctx) // it fails only if the node is stopping
	for _, id := range ids {
		doc, err := c.cfg.Store.Get(ctx, id)
		if err != nil {
			continue
		}
		if m, err := protocol.OpenManifest(doc); err == nil && c.find(id) == nil {
			job := c.add(m, doc, c.cfg.Store.Hold(), 0)
			job.resumed = true
			c.keep(job, 0)
		}
	}
}

// Detach returns when a job no longer reads its local input files, and starts its commit. It does
// nothing unless the job is in this node's custody.
func (c *Custodian) Detach(ctx context.Context, id protocol.CID) error {
	job := c.find(id)
	if job == nil {
		return replica.CheckCID(id)
	}
	defer job.hurry()
	if use, _ := c.cfg.Engine.InputUse(ctx, id); !use.NeedCopies() {
		return nil
	}
	if job.spread > 0 {
		return job.await(ctx)
	}
	return job.snapshot(ctx)
}

// DetachAll implements repair.Submitter.
func (c *Custodian) DetachAll(ctx context.Context) {
	for _, job := range c.all() {
		if err := c.Detach(ctx, job.id); err != nil {
			c.cfg.Logger.Warn("a job cannot continue after a restart", "job", job.id, "error", err)
		}
	}
}

// CommitAll implements repair.Submitter. A job that has its result needs no commit, because any
// coordinator can make it final.
func (c *Custodian) CommitAll(ctx context.Context) (failures []error) {
	for _, job := range c.all() {
		if use, _ := c.cfg.Engine.InputUse(context.WithoutCancel(ctx), job.id); !use.NeedCopies() {
			continue
		}
		if err := job.await(ctx); err != nil {
			failures = append(failures, err)
		}
	}
	return failures
}

func (c *Custodian) add(m *protocol.Manifest, doc []byte, hold *storage.Hold, spread int64) *custody {
	job := &custody{CustodianConfig: &c.cfg, id: protocol.JobID(doc), manifest: m, doc: doc, hold: hold, spread: spread, urgent: make(chan struct{}, 1)}
	job.next = &attempt{done: make(chan struct{})}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.jobs[job.id] = job
	return job
}

func (c *Custodian) keep(job *custody, delay time.Duration) {
	c.cfg.Group.Run(func(ctx context.Context) {
		defer c.end(job)
		job.run(ctx, delay)
	})
}

func (c *Custodian) end(job *custody) {
	c.cfg.Engine.EndCustody(c.cfg.Group.Context(), job.id)
	c.mu.Lock()
	delete(c.jobs, job.id)
	c.mu.Unlock()
	job.hold.Release()
	job.report(c.cfg.Group.Err(), true)
}

func (c *Custodian) find(id protocol.CID) *custody {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.jobs[id]
}

func (c *Custodian) all() []*custody {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Collect(maps.Values(c.jobs))
}
