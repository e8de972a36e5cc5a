package repair

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/data/pins"
	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

const (
	// collectEvery is the interval between collections. A block that nothing keeps is removed by the
	// second collection that finds it unused.
	collectEvery = 11 * time.Minute
	// After a collection that a full disk triggered and that took t, the next such collection waits
	// for fullRestFactor*t.
	fullRestFactor = 20
	// maxPinLookups is the largest number of roots whose pins are listed one root at a time.
	maxPinLookups = 16
)

// Retention says which data jobs still need.
type Retention interface {
	// Release decides, for each ended job, whether its inputs and intermediate results may go. It erases the
	// jobs that were removed a while ago or, if it is urgent, all that were removed.
	Release(ctx context.Context, isUrgent bool)
	// ReleaseRest is like Release for the jobs that the last one has left open. It suffices while the store is unchanged.
	ReleaseRest(ctx context.Context)
	// Keep adds the blocks that a job needs on this node.
	Keep(ctx context.Context, job protocol.CID, kept *storage.Kept) error
	// MarkIntermediate is the argument of Pins.ProtectLegacy.
	MarkIntermediate(ctx context.Context, intermediate map[protocol.CID]bool)
}

// Pins maintains the pins of a node; see content.Service.
type Pins interface {
	ProtectLegacy(ctx context.Context, classify func(context.Context, map[protocol.CID]bool)) error
	AdoptLegacy(ctx context.Context) error
	ExpirePins(ctx context.Context) error
}

// Envs is a node's cache of environments, which shares files with its store. The methods of envcache.Cache
// document it.
type Envs interface {
	Size() (int64, error)
	Roots() []protocol.CID
	Yield(limit int64) bool
}

// CollectorConfig holds the dependencies of a Collector. Every field is required.
type CollectorConfig struct {
	Config
	Retention Retention
	Pins      Pins
	// Named returns local content that the shared tree needs although its pins are elsewhere.
	Named func(context.Context) ([]protocol.CID, error)
	// NamedSpread returns the spread content that the shared tree needs, as far as this node knows.
	NamedSpread func(context.Context) ([]protocol.CID, error)
}

// Collector removes the blocks that no pin, file, job, lease, reader or item of the trash keeps.
type Collector struct {
	// Envs is nil unless a feature sets it before the node starts.
	Envs Envs
	// Erasers delete what other services keep of removed jobs. They are added before the node starts.
	Erasers []func(context.Context)

	cfg    CollectorConfig
	full   chan struct{}
	legacy sync.Mutex // serializes ProtectLegacy
	// unpinned holds since when the pieces of some roots have had no pin. Only wantedCopies uses it.
	unpinned map[protocol.CID]time.Time

	settled settlement // only Run uses it

	evicting     lifetime.Turn // held throughout Evict
	lastEviction eviction      // guarded by evicting
	trash        trashCutoff
}

// NewCollector returns a Collector and registers its RPC handlers. It starts nothing.
func NewCollector(cfg CollectorConfig) *Collector {
	c := &Collector{cfg: cfg, full: make(chan struct{}, 1)}
	cfg.Replicas.Space.DropTrash = c.dropSomeTrash
	rpc.Handle(cfg.Cluster.Wire, replica.ReclaimCall, c.reclaim)
	rpc.Handle(cfg.Cluster.Wire, usageCall, func(ctx context.Context, _ peer.ID, _ *usageRequest) (*usageAnswer, error) {
		usage, err := c.localUsage(ctx)
		return &usageAnswer{Usage: usage}, err
	})
	return c
}

// DiskFull requests an early collection. It never blocks.
func (c *Collector) DiskFull() { lifetime.Signal(c.full) }

// Run collects periodically until ctx is canceled.
func (c *Collector) Run(ctx context.Context) {
	if err := c.protectLegacy(ctx); err != nil && ctx.Err() == nil {
		c.cfg.Logger.Warn("garbage collection is suspended", "error", err)
	}
	tick := time.NewTicker(collectEvery)
	defer tick.Stop()
	for ctx.Err() == nil {
		select {
		case <-tick.C:
			c.collectIfDue(ctx)
			c.compactIfDue(ctx)
		case <-c.full:
			if lifetime.Sleep(ctx, c.restLeft(ctx)) {
				c.Evict(ctx)
			}
		case <-ctx.Done():
		}
	}
}

func (c *Collector) collectAndLog(ctx context.Context, o storage.CollectOptions) (storage.Collected, error) {
	if err := c.cfg.Pins.AdoptLegacy(ctx); err != nil && ctx.Err() == nil {
		c.cfg.Logger.Info("failed to pin the content of an earlier release; retrying later", "error", err)
	}
	if !o.All {
		c.cfg.Retention.Release(ctx, false)
	}
	done, err := c.Collect(ctx, o)
	switch {
	case ctx.Err() != nil:
	case err != nil:
		c.cfg.Logger.Warn("garbage collection failed", "error", err)
	case done.Blocks > 0:
		c.cfg.Logger.Info("collected garbage", "blocks", done.Blocks, "bytes", done.Bytes)
	}
	return done, err
}

func (c *Collector) protectLegacy(ctx context.Context) error {
	c.legacy.Lock()
	defer c.legacy.Unlock()
	return c.cfg.Pins.ProtectLegacy(ctx, c.cfg.Retention.MarkIntermediate)
}

// Collect runs one collection.
func (c *Collector) Collect(ctx context.Context, o storage.CollectOptions) (storage.Collected, error) {
	done, err := c.collect(ctx, o, "", nil)
	if err != nil || !o.DryRun || !o.All {
		return done, err
	}
	usage, err := c.localUsage(ctx)
	done.JobBytes = usage.Jobs
	return done, err
}

// collect is like Collect, except that a job does not keep the roots that it has shed.
func (c *Collector) collect(ctx context.Context, o storage.CollectOptions, job protocol.CID, shed map[protocol.CID]bool) (storage.Collected, error) {
	if err := c.protectLegacy(ctx); err != nil {
		return storage.Collected{}, err
	}
	if !o.DryRun {
		if err := c.release(ctx, o); err != nil && !errors.Is(err, storage.ErrFull) { // a full disk must still be collected
			return storage.Collected{}, err
		}
	}
	files, _, err := c.fileRoots(ctx, o)
	if err != nil {
		return storage.Collected{}, err
	}
	joins := c.incompleteJoins(ctx, job)

	// Ledgers are read within the collection, because a receipt takes over from a guard at any time.
	return c.cfg.Store.CollectFunc(ctx, func() (storage.Kept, error) {
		kept := storage.Kept{Roots: append(files, c.envRoots()...), Now: c.leaseTime()}
		if o.Held && o.DryRun {
			kept.IgnoredLeases = []string{replica.HeldLeasePrefix, replica.BlockLeasePrefix}
		}
		jobs, err := keepSmallJobs(c.cfg.Jobs, &kept)
		if err != nil {
			return kept, err
		}
		for _, id := range jobs {
			var own storage.Kept
			if err := c.cfg.Retention.Keep(ctx, id, &own); err != nil {
				return kept, err
			}
			if id == job {
				own.Roots = slices.DeleteFunc(own.Roots, func(root protocol.CID) bool { return shed[root] || joins[root] })
				own.Alone = slices.AppendSeq(own.Alone, maps.Keys(joins))
			}
			kept.Roots = append(kept.Roots, own.Roots...)
			kept.Alone = append(kept.Alone, own.Alone...)
		}
		return kept, ctx.Err() // a manifest may have been skipped
	}, o)
}

// leaseTime returns the time by which leases expire. Most are dated by the mesh's clock, and those that only this
// node reads by the system's. A lease has expired once both clocks say so.
func (c *Collector) leaseTime() time.Time {
	return time.Now().Add(min(0, time.Until(c.cfg.Cluster.Clock.Now())))
}

func (c *Collector) envRoots() []protocol.CID {
	if c.Envs == nil {
		return nil
	}
	return c.Envs.Roots()
}

// release ends the pins and leases that are no longer needed.
func (c *Collector) release(ctx context.Context, o storage.CollectOptions) error {
	if err := c.cfg.Pins.ExpirePins(ctx); err != nil && ctx.Err() == nil {
		c.cfg.Logger.Info("failed to delete expired pins", "error", err)
	}
	if o.All { // so that the intermediate results of ended jobs go too
		c.cfg.Retention.Release(ctx, true)
	}
	if o.Held {
		if err := c.cfg.Replicas.Leases.EndHeld(); err != nil {
			return err
		}
	}
	return c.reviewPieces(ctx)
}

// reviewPieces ends the leases of abandoned writes, and those of pieces whose pins other nodes have deleted.
func (c *Collector) reviewPieces(ctx context.Context) error {
	unconfirmed, err := c.cfg.Replicas.Writes.EndAbandoned(ctx)
	if err != nil {
		return err
	}
	return c.cfg.Replicas.Segments.Review(ctx, func(roots []protocol.CID) map[protocol.CID]int { return c.wantedCopies(ctx, roots, unconfirmed) })
}

// fileRoots returns the whole content that pins and the shared tree need on this node, and the leased
// content whose pins may still be on their way.
func (c *Collector) fileRoots(ctx context.Context, o storage.CollectOptions) (files, awaited []protocol.CID, err error) {
	stored, err := storedPins(ctx, c.cfg.Config)
	if err != nil {
		return nil, nil, err
	}
	pinned := map[protocol.CID]int{}
	for root, state := range c.trash.count(stored) {
		if state.copies > 0 {
			pinned[root] = state.copies
		}
	}
	if o.All {
		c.dropStalePins(ctx, pinned)
	}
	// More nodes store a pin than its content, and their copies, such as the importer's, are only a cache.
	surplus := c.cfg.Replicas.Surplus(ctx, pinned)
	maps.DeleteFunc(pinned, func(root protocol.CID, _ int) bool { return surplus[root] })
	leased, err := c.reviewLeases(ctx, pinned, o)
	if err != nil {
		return nil, nil, err
	}
	named, err := c.cfg.Named(ctx)
	if err != nil {
		return nil, nil, err
	}
	return slices.AppendSeq(append(named, leased.needed...), maps.Keys(pinned)), leased.awaited, nil
}

// isPinReplica reports whether this node is one of the members that store the pins of root, and so
// receives their changes.
func (c *Collector) isPinReplica(root protocol.CID, members []peer.ID) bool {
	return slices.Contains(pins.Replicas(root, protocol.DefaultCopies, members, nil), c.cfg.Cluster.ID())
}

// dropStalePins removes the roots whose pins the region has deleted. A former replica, such as the
// stand-in for a drained node, retains its pins for a while and does not see their deletion.
func (c *Collector) dropStalePins(ctx context.Context, pinned map[protocol.CID]int) {
	members := c.cfg.Cluster.Storing()
	roots := slices.DeleteFunc(slices.Collect(maps.Keys(pinned)), func(root protocol.CID) bool { return c.isPinReplica(root, members) })
	remote, err := c.keepingPins(ctx, roots)
	if err != nil {
		c.cfg.Logger.Debug("failed to list pins; keeping their content", "error", err)
		return
	}
	for _, root := range roots {
		if state, found := remote[root]; found && state.copies == 0 {
			delete(pinned, root)
		}
	}
}

// leaseVerdicts sorts the roots that were placed here for a pin that other nodes store.
type leaseVerdicts struct {
	needed   []protocol.CID
	awaited  []protocol.CID // the pin may still be on its way, so the lease runs its course
	unneeded []protocol.CID
}

// reviewLeases decides about content that was placed here for a pin that other nodes store. Its
// lease is renewed until the pin is gone, or until enough higher-ranked nodes confirm their copies.
// The review covers the leases that end before the next collection, or with o.All every one.
func (c *Collector) reviewLeases(ctx context.Context, pinnedHere map[protocol.CID]int, o storage.CollectOptions) (v leaseVerdicts, err error) {
	began := map[protocol.CID]time.Time{} // the earliest time at which each lease can have been taken
	horizon := c.cfg.Cluster.Clock.Now().Add(collectEvery)
	err = c.cfg.Store.Leases(func(l storage.Lease) error {
		forPin := strings.HasPrefix(l.Name, replica.PinLeasePrefix) && len(l.Roots) == 1
		due := o.All || l.Until.Before(horizon)
		if forPin && due && pinnedHere[l.Roots[0]] == 0 {
			began[l.Roots[0]] = l.Until.Add(-replica.PinLease)
		}
		return ctx.Err()
	})
	if err != nil || len(began) == 0 {
		return v, err
	}
	if o.DryRun {
		return c.judgeLeases(ctx, began), ctx.Err()
	}
	err = c.cfg.Replicas.Leases.ReviewPins(ctx, func() []protocol.CID {
		v = c.judgeLeases(ctx, began)
		return v.unneeded
	})
	for i := 0; i < len(v.needed) && err == nil; i++ {
		err = c.cfg.Replicas.Leases.TakeForPin(v.needed[i])
	}
	if err != nil && !errors.Is(err, storage.ErrFull) { // a full disk must still be collected
		return v, err
	}
	return v, ctx.Err()
}

// judgeLeases sorts some leased roots, given when their leases began.
func (c *Collector) judgeLeases(ctx context.Context, began map[protocol.CID]time.Time) (v leaseVerdicts) {
	roots := slices.Sorted(maps.Keys(began))
	writes := c.cfg.Replicas.Writes.States(ctx, roots) // first, because a write ends after its pin
	awayBefore := c.pinsMayBeAway()
	remote, err := c.keepingPins(ctx, roots)
	if err != nil {
		return leaseVerdicts{needed: roots}
	}
	pinsMayBeAway := awayBefore || c.pinsMayBeAway()
	pinned := slices.DeleteFunc(slices.Clone(roots), func(root protocol.CID) bool { return remote[root].copies == 0 })
	members := c.cfg.Cluster.Storing()
	holders := replica.Holders{}
	if len(pinned) > 0 {
		holders = c.cfg.Replicas.Find(ctx, replica.Query{Roots: pinned})
	}
	allPinsSeen, ranking := c.allPinsSeen(), c.cfg.Cluster.HolderRanking()
	for _, root := range roots {
		state, found := remote[root]
		placedAgain := state.copies == 0 && state.ended.Before(began[root]) && c.isPinReplica(root, members)
		abandoned := writes[root].Ended() && allPinsSeen
		beingWritten := state.copies == 0 && writes[root] == replica.WriteRunning
		pinMayFollow := (!found || placedAgain) && !abandoned
		order := scheduler.Rank(replica.PinKey(root), members)
		switch {
		case state.copies > 0 && !ranking.MayDrop(order, state.copies, c.cfg.Cluster.ID(), holders[root]):
			v.needed = append(v.needed, root)
		case state.copies == 0 && pinsMayBeAway && !abandoned:
			v.needed = append(v.needed, root)
		case beingWritten || pinMayFollow:
			v.awaited = append(v.awaited, root)
		default:
			v.unneeded = append(v.unneeded, root)
		}
	}
	return v
}

// pinsMayBeAway reports whether this node is portable and lacks a stationary member. A portable node keeps content
// whose pins are on others. The laptops that it meets may lack a pin, or have only an earlier deletion of it, so
// only the stationary members together can tell that there is none.
func (c *Collector) pinsMayBeAway() bool {
	cluster := c.cfg.Cluster
	if !cluster.HolderRanking()[cluster.ID()] {
		return false
	}
	live := cluster.Storing()
	return slices.ContainsFunc(cluster.Stores().Stationary, func(id peer.ID) bool { return !slices.Contains(live, id) })
}
