// Package repair keeps the right data on the right nodes.
//
// A [Loop] makes missing copies; scheduler.Repair makes its decisions. A [Drainer] uses the same
// inventory and the same placements to empty a node. A [Collector] removes what is no longer
// needed, and a [Checker] finds and replaces damaged blocks.
//
// The desired state is on disk: pins, the leases on segments, and the ledgers of jobs. All methods are
// safe for concurrent use.
package repair

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/internal/core/net/mesh/view"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

const (
	// maxGroups bounds the groups in one survey.
	maxGroups = 32
	// After a round that took t, its lane rests for restFactor*t, but at most for maxRest, so that
	// repair leaves most of the disk and the network to jobs.
	restFactor = 3
	maxRest    = 10 * time.Second
	// Each job that arrives wakes the lanes, which then read the whole queue. After a reading that took t and found
	// nothing due, a lane ignores that for readRestFactor*t, but at most for maxReadRest.
	readRestFactor = 200
	maxReadRest    = 250 * time.Millisecond
	// Repair begins when all storing members are online, but at least minWarmUp and at most
	// maxWarmUp after the start. Until then, the nodes of a mesh that is starting are still finding
	// each other.
	minWarmUp = 3 * time.Second
	maxWarmUp = 30 * time.Second
	// shortageWait bounds the query for other members' shortage, which they answer from memory.
	shortageWait = time.Second
)

// Jobs is the desired state of jobs.
type Jobs interface {
	// Each calls f with each job that this node has any record of. For a small job, listed has the roots and kinds of all
	// that it needs, and is valid during the call. For any other it is nil, and Items and Retention.Keep have the answer.
	Each(f func(job protocol.CID, listed []scheduler.Item)) error
	// Bulky returns those jobs, without the ones whose ledgers contain all of their data. Worker.HandOverJobs moves them.
	Bulky() ([]protocol.CID, error)
	// Items returns the data that a job needs, whether or not this node holds it, and the roots that
	// the job no longer needs.
	Items(ctx context.Context, job protocol.CID) (needed []scheduler.Item, obsolete []protocol.CID, err error)
	// CatchUp asks a job's coordinators what it has stopped needing, so that Items reflects that.
	CatchUp(ctx context.Context, job protocol.CID) (isRemoved bool)
	// Receipts returns the receipts that must accompany copies of a job's results.
	Receipts(ctx context.Context, job protocol.CID) replica.Receipts
	// SyncLedger starts copying a job's ledger to its current coordinators.
	SyncLedger(ctx context.Context, job protocol.CID)
}

// Config holds the dependencies of the services in this package. Every field is required.
type Config struct {
	Cluster  *cluster.Cluster
	Store    *storage.Store
	Replicas *replica.Service
	Entries  Entries
	Jobs     Jobs
	Pending  *Pending
	Group    *lifetime.Group
	Logger   *slog.Logger
	// Scale shortens the delays of repair in tests.
	Scale func(time.Duration) time.Duration
}

// Loop drives a scheduler.Repair. It has four lanes, so that a slow round of one does not delay the
// others: local writes that await their first copies, lost blocks, last copies, and routine repairs.
type Loop struct {
	cfg     Config
	buckets map[string]int   // by placement key
	wake    [2]chan struct{} // by scheduler.RepairPriority

	mu       sync.Mutex
	machine  *scheduler.Repair
	shortage *protocol.Short // a cache; nil after a change
	segments bool            // this node has held a piece of spread content since it started
}

// NewLoop returns a Loop and registers its RPC handler. It starts nothing.
func NewLoop(cfg Config) *Loop {
	l := &Loop{cfg: cfg, buckets: map[string]int{}, wake: [2]chan struct{}{make(chan struct{}, 1), make(chan struct{}, 1)}}
	for bucket := range protocol.EntryBuckets {
		l.buckets[scheduler.KeepKey(bucket)] = bucket
	}
	l.machine = scheduler.NewRepair(time.Now(), scheduler.RepairConfig{
		Self: cfg.Cluster.ID(), Grace: cfg.Scale(scheduler.RepairGrace), Retry: cfg.Scale(retryDelay), MaxRetry: cfg.Scale(time.Minute),
	})
	rpc.Handle(cfg.Cluster.Wire, recountCall, l.recount)
	cfg.Replicas.Segments.OnChange(l.segmentsChanged)
	return l
}

// update changes the machine and wakes the lanes.
func (l *Loop) update(f func(now time.Time, m *scheduler.Repair)) {
	l.read(f)
	for _, lane := range l.wake {
		lifetime.Signal(lane)
	}
}

func (l *Loop) read(f func(now time.Time, m *scheduler.Repair)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f(time.Now(), l.machine)
}

// Track records the state of a job's data. The group's key is the job's ID.
func (l *Loop) Track(g scheduler.RepairGroup) {
	l.update(func(now time.Time, m *scheduler.Repair) { m.Track(now, g) })
}

// Forget stops repairing an expired job.
func (l *Loop) Forget(job protocol.CID) {
	l.update(func(_ time.Time, m *scheduler.Repair) {
		m.Forget(string(job))
		l.shortage = nil
	})
}

// PinsChanged records that a pin in a bucket was added or removed. The writer of a pin has placed
// its content, so there is a second copy if there is a second node.
func (l *Loop) PinsChanged(bucket int) {
	copies := min(2, len(l.cfg.Cluster.Storing()))
	l.update(func(now time.Time, m *scheduler.Repair) {
		m.Track(now, scheduler.RepairGroup{Key: scheduler.KeepKey(bucket), Copies: copies, Since: now, Want: protocol.MaxCopies})
	})
}

func (l *Loop) refreshMembers() {
	c := l.cfg.Cluster
	l.update(func(now time.Time, m *scheduler.Repair) {
		m.SetRanking(now, c.HolderRanking(), c.PortableCoordinators())
		m.SetMembers(now, c.Nodes())
		m.EndGrace(now, l.willNotReturn)
		l.shortage = nil
	})
}

// willNotReturn reports whether an absent node's copies are gone for good.
func (l *Loop) willNotReturn(id peer.ID) bool {
	mark := l.cfg.Cluster.Marks().Of(id)
	return !l.cfg.Cluster.HasRole(id, protocol.RoleStore) || mark.Portable && mark.Drained
}

// Run repairs until ctx is canceled.
func (l *Loop) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { l.cfg.Pending.run(ctx, l.cfg) })
	if !lifetime.Await(ctx, l.cfg.Cluster.Ready()) {
		return
	}
	for key, bucket := range l.buckets {
		if _, count := l.cfg.Store.Entries().PartSum(bucket, false); count > 0 {
			l.Track(scheduler.RepairGroup{Key: key, Want: protocol.MaxCopies})
		}
	}
	changed := l.cfg.Cluster.Changed()
	l.trackSegments()
	l.refreshMembers()
	l.awaitPortables()
	wg.Go(func() { (&restorer{loop: l, verified: map[protocol.CID]bool{}}).run(ctx) })
	wg.Go(func() { l.lane(ctx, scheduler.RepairLastCopy) })
	wg.Go(func() {
		if l.warmUp(ctx) {
			l.lane(ctx, scheduler.RepairRoutine)
		}
	})
	for lifetime.Await(ctx, changed) {
		changed = l.cfg.Cluster.Changed()
		l.refreshMembers()
		l.refreshCapacities(ctx)
	}
}

// awaitPortables starts the grace period of the offline portable nodes. That cannot wait for the warm-up, because
// their copies also keep an item from being a last copy.
func (l *Loop) awaitPortables() {
	l.update(func(_ time.Time, m *scheduler.Repair) {
		for _, member := range l.cfg.Cluster.Offline() {
			if l.cfg.Cluster.Portable(member.ID) && !l.willNotReturn(member.ID) {
				m.SetAbsent(member.ID, member.Turned)
			}
		}
	})
}

// warmUp waits for the members to come online, and starts the grace period of those that do not.
func (l *Loop) warmUp(ctx context.Context) bool {
	offline := func() []view.Member {
		return slices.DeleteFunc(l.cfg.Cluster.Offline(), func(m view.Member) bool { return l.willNotReturn(m.ID) })
	}
	deadline := time.Now().Add(l.cfg.Scale(maxWarmUp))
	for lifetime.Sleep(ctx, minWarmUp) {
		absent := offline()
		if len(absent) > 0 && time.Now().Before(deadline) {
			continue
		}
		l.update(func(_ time.Time, m *scheduler.Repair) {
			for _, member := range absent {
				m.SetAbsent(member.ID, member.Turned)
			}
		})
		return true
	}
	return false
}

// lane runs the rounds of one priority.
func (l *Loop) lane(ctx context.Context, priority scheduler.RepairPriority) {
	for ctx.Err() == nil {
		var keys []string
		var idle, took time.Duration
		l.read(func(now time.Time, m *scheduler.Repair) {
			keys = m.Next(now, priority, maxGroups)
			if len(keys) == 0 { // Wake reads the whole queue
				idle = m.Wake(priority).Sub(now)
			}
			took = time.Since(now)
		})
		if len(keys) == 0 {
			pause := min(readRestFactor*took, maxReadRest)
			lifetime.Sleep(ctx, pause)
			lifetime.Rest(ctx, idle-pause, l.wake[priority])
			continue
		}
		began := time.Now()
		l.round(ctx, keys)
		lifetime.Sleep(ctx, min(restFactor*time.Since(began), maxRest))
	}
}

// round surveys some groups, makes the copies that they need, and reports the outcome.
func (l *Loop) round(ctx context.Context, keys []string) {
	l.refreshMembers() // the release of a new member becomes known without notice
	l.refreshCapacities(ctx)
	surveys := make([]*scheduler.Survey, len(keys))
	for i, key := range keys {
		surveys[i] = l.load(ctx, key)
	}
	l.survey(ctx, surveys, l.cfg.Cluster.Storing(), protocol.MaxCopies)
	l.disregardUnpinned(ctx, surveys)

	var placements []scheduler.RepairPlacement
	var changed []*scheduler.Survey
	l.read(func(_ time.Time, m *scheduler.Repair) {
		l.shortage = nil
		for _, s := range surveys {
			m.Observe(*s)
			if plan := m.Plan(*s); len(plan) > 0 {
				placements, changed = append(placements, plan...), append(changed, s)
			}
		}
	})
	slices.SortStableFunc(placements, func(a, b scheduler.RepairPlacement) int { return cmp.Compare(a.Have, b.Have) })
	for _, p := range placements {
		l.place(ctx, p)
	}
	l.survey(ctx, changed, l.cfg.Cluster.Storing(), protocol.MaxCopies)
	for _, s := range surveys {
		l.dropSurplus(ctx, s)
	}

	l.update(func(now time.Time, m *scheduler.Repair) {
		for _, s := range surveys {
			m.Done(now, *s)
		}
		l.shortage = nil
	})
}

// place carries out a placement and logs the outcome.
func (l *Loop) place(ctx context.Context, p scheduler.RepairPlacement) {
	if p.Kind == scheduler.ItemLedger {
		l.cfg.Jobs.SyncLedger(ctx, p.Roots[0])
		return
	}
	for _, batch := range l.batches(ctx, p) {
		placed, err := l.cfg.Replicas.Replicate(ctx, batch)
		if err != nil {
			return
		}
		if err := replica.PlacementError(batch, placed); err != nil {
			l.cfg.Logger.Info("failed to restore missing copies", "roots", len(placed.Short), "error", err)
		}
		for _, made := range placed.Made {
			l.cfg.Logger.Info("restored missing copies", "to", made.To, "roots", len(made.Roots), "had", p.Have)
		}
	}
}

// batches divides a placement into requests that each fit one RPC.
func (l *Loop) batches(ctx context.Context, p scheduler.RepairPlacement) []replica.Placement {
	request := replica.Placement{Key: p.Key, Copies: p.Target, Shallow: p.Kind == scheduler.ItemBlock, Ranked: p.Ranked, Until: p.Until, Job: p.Job}
	if _, isBucket := l.buckets[p.Key]; !isBucket && !p.Until.IsZero() && p.Owner == "" {
		request.For = protocol.CID(p.Key)
	}
	request.Keep = p.Keep
	request.Stays = p.Stays
	request.Class = protocol.SpaceStandby
	if p.Primary {
		request.Class = protocol.SpaceCopy
	}
	size := replica.MaxRoots
	switch {
	case p.Owner != "":
		size, request.Until, request.Leases = replica.MaxPiecesPlaced, time.Time{}, []protocol.SegmentLease{replica.LeaseOf(p.Item)}
		request.Background = p.Have >= p.Copies // the pieces only move
	case p.Job != "":
		request.Receipts = l.cfg.Jobs.Receipts(ctx, p.Job)
	case p.Until.IsZero():
		request.Until = l.cfg.Replicas.Leases.PinEnd()
	}
	var out []replica.Placement
	for request.Roots = range slices.Chunk(p.Roots, size) {
		out = append(out, request)
	}
	return out
}

// LocalShortage returns this node's count of under-replicated content, or nil if it is zero.
func (l *Loop) LocalShortage() *protocol.Short {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.shortage == nil {
		l.shortage = new(l.machine.Shortage())
	}
	if *l.shortage == (protocol.Short{}) {
		return nil
	}
	return l.shortage
}

// Shortage adds up the counts of the live members of this region. It leaves out members that do not
// respond in time or are not connected: a dial before a direct route is found would leave the
// connection on a relay. It reports whether all storing members have responded.
func (l *Loop) Shortage(ctx context.Context) (total protocol.Short, complete bool) {
	ctx = network.WithNoDial(ctx, "counting under-replicated content")
	answers := l.cfg.Cluster.Probe(ctx, l.cfg.Cluster.Alive(), shortageWait)
	for _, a := range answers {
		if a.Short != nil {
			total = scheduler.AddShortage(total, *a.Short)
		}
	}
	return total, !slices.ContainsFunc(l.cfg.Cluster.Storing(), func(id peer.ID) bool { return answers[id] == nil })
}
