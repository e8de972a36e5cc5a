// Package engine runs jobs on a node. It drives the state machines of package scheduler: a coordinator
// for each job that the node knows, and the node's one worker. Package executor runs the worker's tasks.
//
// A single goroutine, the loop, owns those machines. Other goroutines verify signatures, read the
// disk and run tasks, and pass closures to the loop. No closure crosses the package's boundary, and
// all exported methods are safe for concurrent use.
//
// The loop holds the jobs that run or whose turn is near, and a few recently used ended ones. All others are rows in a
// catalog.Catalog, and are loaded when a message or a query needs their details. Package backlog decides which open jobs
// those are.
package engine

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/internal/core/job/catalog"
	"github.com/meshnode/meshnode/internal/core/job/executor"
	"github.com/meshnode/meshnode/internal/core/job/heirs"
	"github.com/meshnode/meshnode/internal/core/job/jobkey"
	"github.com/meshnode/meshnode/internal/core/job/ledger"
	"github.com/meshnode/meshnode/internal/core/job/meter"
	"github.com/meshnode/meshnode/internal/core/job/reconcile"
	"github.com/meshnode/meshnode/internal/core/job/verify"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/internal/core/task"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

// Repair is told which data jobs need; see repair.Loop. Its methods must not block.
type Repair interface {
	Track(scheduler.RepairGroup)
	Forget(job protocol.CID)
}

// Config holds the dependencies of an Engine. The fields up to DiskFull are required.
type Config struct {
	Cluster  *cluster.Cluster
	Store    *storage.Store
	Ledgers  *ledger.Store
	Replicas *replica.Service
	Runner   *task.Runner
	Memos    executor.Memos
	Repair   Repair
	Meter    *meter.Meter    // may be nil
	Keys     *jobkey.Service // may be nil if no job has variables that follow it
	Group    *lifetime.Group
	Logger   *slog.Logger
	// DiskFull is called when the disk becomes full, and again while jobs are open. It must not block.
	DiskFull func()
	// AwaitWake is called before each step of the loop. A test blocks in it to imitate a suspended machine.
	AwaitWake func(context.Context)
	// Ended is called when a job ends, or gets new records afterward. It must not block.
	Ended func(job protocol.CID)
	// Erasing is called before data of a removed job is deleted or freed. It may be nil.
	Erasing func()
	// Grace is how long a node may be absent before others take its jobs. The default is scheduler.RepairGrace.
	Grace time.Duration
	// Window and MaxOpen replace the size of each queue's window and protocol.MaxOpenJobs, for tests.
	Window, MaxOpen int
}

// deps is what the parts of an Engine share.
type deps struct {
	Config
	verify     verify.Verifier
	id         peer.ID
	catalog    *catalog.Catalog
	reconciler *reconcile.Reconciler
	heirs      *heirs.Service
	flush      func() error // the store's SyncMeta
	manifests  sync.Map     // protocol.CID -> *protocol.Manifest, of the jobs in the loop
}

// manifest returns the manifest of a job that is in the loop, or nil.
func (d *deps) manifest(job protocol.CID) *protocol.Manifest {
	m, _ := d.manifests.Load(job)
	manifest, _ := m.(*protocol.Manifest)
	return manifest
}

func (d *deps) life(m *protocol.Manifest) scheduler.Life {
	return scheduler.LifeOf(m, d.Cluster.Clock.Now())
}

// diskFull returns the reason why the disk has no room for results, or "".
func (d *deps) diskFull() string {
	if err := d.Store.Room(); err != nil {
		return err.Error()
	}
	return ""
}

// Engine runs the jobs of one node.
type Engine struct {
	*loader
	committer *committer
	sweeper   *sweeper
}

// New returns an Engine and registers its RPC handlers. It starts nothing.
func New(cfg Config) (*Engine, error) {
	jobs, err := catalog.Open(cfg.Store, cfg.Ledgers, cfg.Cluster.IsLocal)
	if err != nil {
		return nil, fmt.Errorf("reading the catalog of jobs: %w", err)
	}
	d := &deps{Config: cfg, id: cfg.Cluster.ID(), catalog: jobs, flush: cfg.Store.SyncMeta}
	d.verify = verify.Verifier{Cluster: cfg.Cluster, Store: cfg.Store, Ledgers: cfg.Ledgers, Manifest: d.manifest}
	l, err := newLoop(d)
	if err != nil {
		return nil, fmt.Errorf("reading the waiting jobs: %w", err)
	}

	ld := &loader{deps: d, loop: l}
	e := &Engine{loader: ld, committer: &committer{ld}}
	d.reconciler = reconcile.New(reconcile.Config{
		Cluster: cfg.Cluster, Catalog: jobs, Jobs: e, Logger: cfg.Logger, Grace: cmp.Or(cfg.Grace, scheduler.RepairGrace),
	})
	if d.heirs, err = heirs.New(heirs.Config{Cluster: cfg.Cluster, Store: cfg.Store, Jobs: e, Logger: cfg.Logger}); err != nil {
		return nil, err
	}
	e.sweeper = &sweeper{loader: ld, resumed: make(chan struct{})}
	cfg.Cluster.OnCapabilities(func(ctx context.Context) { e.loop.Post(ctx, e.loop.discovered) })
	e.register(cfg.Cluster.Wire)
	return e, nil
}

// Run runs jobs until ctx is canceled.
func (e *Engine) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { e.loop.spans.executor.Report(ctx) })
	wg.Go(func() { e.enforceRemovals(ctx) })
	wg.Go(func() {
		e.sweeper.resume(ctx)
		wg.Go(func() { e.reconciler.Run(ctx) })
		wg.Go(func() { e.heirs.Run(ctx) })
		e.sweeper.run(ctx)
	})
	e.loop.run(ctx)
}

// AwaitResumed waits until the jobs on this node's disk can be queried.
func (e *Engine) AwaitResumed(ctx context.Context) error {
	if !lifetime.Await(ctx, e.sweeper.resumed) {
		return ctx.Err()
	}
	return nil
}

// Load returns the number of running tasks and calls, and of queued tasks.
func (e *Engine) Load(ctx context.Context) (running, queued int) {
	e.loop.Do(ctx, func(time.Time) {
		running, queued = e.loop.load()
		running += e.loop.worker.Yielded() + e.loop.worker.Lent() // peers need not know of these, but a pause waits for them
	})
	return running, queued
}

// Drain makes the worker return its queued tasks, and with all its running ones too. The node must
// already be marked as draining, so that it steps down as a coordinator.
func (e *Engine) Drain(ctx context.Context, all bool) error {
	return e.do(ctx, func(now time.Time) {
		e.loop.refresh(now)
		e.loop.perform(now, e.loop.worker.Drain(all))
	})
}

// Undrain makes the worker accept tasks again.
func (e *Engine) Undrain(ctx context.Context) error {
	return e.do(ctx, func(now time.Time) {
		e.loop.worker.Undrain()
		e.loop.refresh(now)
	})
}

// Backlog counts the tasks whose results are not yet reported, and the unacknowledged messages.
func (e *Engine) Backlog(ctx context.Context) (tasks, messages int, err error) {
	err = e.do(ctx, func(time.Time) { tasks, messages = e.loop.worker.Held(), e.loop.courier.Waiting() })
	return tasks, messages, err
}

// SendLedger sends a job's whole ledger to its current coordinators until they acknowledge it. It leaves a parked job
// to HandOverJobs.
func (e *Engine) SendLedger(ctx context.Context, id protocol.CID) error {
	var isParked bool
	if err := e.do(ctx, func(time.Time) { isParked = e.loop.parking.IsParked(id) }); err != nil || isParked {
		return err
	}
	e.withJob(ctx, id, func(now time.Time, j *job) {
		if e.life(j.plan.Manifest) >= scheduler.Expired || j.isHeld() {
			return
		}
		e.loop.refreshIfStale(now)
		e.loop.reassign(now, j)
		j.resendUntil = now.Add(resendFor)
		for _, d := range j.plan.Ledger.LackedBy(&protocol.Announce{Job: id, Want: true}) {
			e.loop.perform(now, e.loop.courier.Post(now, d, e.Cluster.Others(j.coordinator.Stewards())))
		}
	})
	return cmp.Or(ctx.Err(), e.Group.Err())
}

// SyncLedger announces a job to its current coordinators, which then fetch the records they lack.
func (e *Engine) SyncLedger(ctx context.Context, id protocol.CID) {
	e.withJob(ctx, id, func(now time.Time, j *job) {
		e.loop.refreshIfStale(now)
		e.loop.setNodes(now, j)
		e.loop.announce(j)
	})
}

// SampleClocks asks members for the time, and returns how the known clocks differ from this one.
func (e *Engine) SampleClocks(ctx context.Context, ids []peer.ID) []time.Duration {
	return e.loop.clocks.sample(ctx, ids)
}
