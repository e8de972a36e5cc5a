// Package reconcile keeps the catalogs of a region's nodes alike, so that every waiting or ended job has its copies, and
// all of its holders know how it has ended.
//
// A node compares a bucket with a peer when its own sum for the two of them has changed, and all buckets when the peer
// has started or the members have changed. Where the sums differ, it lists its jobs, and hands over those that the peer
// lacks or knows differently. The peer does the same in the other direction. Nothing is sent while nothing changes.
//
// All methods are safe for concurrent use.
package reconcile

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/job/catalog"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

const (
	// roundEvery is the pause between two rounds, and urgentEvery the same while a peer has unchecked buckets.
	roundEvery  = time.Second
	urgentEvery = 20 * time.Millisecond
	// recheckAfter is how long after a peer has joined all buckets are compared again. By then it has voided the
	// failures that its runs disprove.
	recheckAfter = 15 * time.Second
	// auditEvery is how often all buckets are compared while jobs are parked. No node tells a former coordinator of
	// their ends.
	auditEvery = 10 * time.Minute
)

// Jobs gives access to the jobs of a node; see engine.Engine.
type Jobs interface {
	// WithoutLoaded leaves out the open jobs that are in memory. Those announce themselves.
	WithoutLoaded(ctx context.Context, jobs []protocol.CID) []protocol.CID
	// Holds reports whether this node must not give an open job to nodes that lack it; see package heirs.
	Holds(job protocol.CID) bool
	// Pack returns a job as it is on disk. It reports false if the job does not fit in one message.
	Pack(ctx context.Context, job protocol.CID) (protocol.HandedJob, bool)
	// Exchange loads a job, and starts to merge its ledger with a peer's.
	Exchange(ctx context.Context, job protocol.CID, with peer.ID)
	// HandTombstones gives a peer the tombstones of some erased jobs, and adopts those of the peer that are better.
	HandTombstones(ctx context.Context, jobs []protocol.CID, to peer.ID) error
}

// Config holds the dependencies of a Reconciler. Every field is required.
type Config struct {
	Cluster *cluster.Cluster
	Catalog *catalog.Catalog
	Jobs    Jobs
	Logger  *slog.Logger
	// Grace is how long a node may be absent before others take its jobs.
	Grace time.Duration
}

// Reconciler compares this node's catalog with those of its peers.
type Reconciler struct {
	cfg Config

	requested atomic.Uint64 // counts the calls of Recheck
	checked   atomic.Uint64 // the last of those that all peers have answered
	short     atomic.Pointer[protocol.Short]

	turn    lifetime.Turn // guards the fields below
	peers   map[peer.ID]*partner
	members catalog.Members
	begun   uint64 // the last request that the peers are being checked for
	changes uint64 // of the catalog, as of the last round
	audited time.Time
}

// New returns a Reconciler and registers its RPC handler. It starts nothing.
func New(cfg Config) *Reconciler {
	r := &Reconciler{cfg: cfg, peers: map[peer.ID]*partner{}, audited: time.Now()}
	r.short.Store(&protocol.Short{})
	rpc.Handle(cfg.Cluster.Wire, protocol.CompareJobsCall, r.serveSums)
	return r
}

// Recheck has all buckets compared again. Checked reports false until that is done.
func (r *Reconciler) Recheck() { r.requested.Add(1) }

// Checked reports whether this node has loaded every parked job of which a live peer knew the end when Recheck was last
// called.
func (r *Reconciler) Checked() bool { return r.checked.Load() == r.requested.Load() }

// Shortage counts the self-contained results that have too few copies, and for which this node ranks first.
func (r *Reconciler) Shortage() protocol.Short { return *r.short.Load() }

// Run compares until ctx is canceled.
func (r *Reconciler) Run(ctx context.Context) {
	for pause := roundEvery; lifetime.Sleep(ctx, pause); {
		pause = roundEvery
		if !r.cfg.Cluster.Leaving() && r.round(ctx) {
			pause = urgentEvery
		}
	}
}

// round takes one step with each peer that has any due. It reports whether the next round should follow at once.
func (r *Reconciler) round(ctx context.Context) (isUrgent bool) {
	release, err := r.turn.Take(ctx)
	if err != nil {
		return false
	}
	defer release()

	now := time.Now()
	r.followMembers(now)
	partners := slices.Collect(maps.Values(r.peers))
	changes := r.cfg.Catalog.Changes()
	if changes == r.changes && !slices.ContainsFunc(partners, func(p *partner) bool { return p.hasWork(now) }) {
		return false
	}
	sums, err := r.readSums(ctx)
	if err != nil {
		r.cfg.Logger.Warn("failed to read the catalog of jobs", "error", err)
		return false
	}
	r.changes = changes

	fanout.Each(len(partners), partners, func(_ int, p *partner) { p.step(ctx, now, sums) })
	isChecked := !slices.ContainsFunc(partners, (*partner).isUnchecked)
	if isChecked {
		r.checked.Store(r.begun)
	}
	r.countShortage(sums, isChecked)
	return slices.ContainsFunc(partners, func(p *partner) bool { return p.isUnchecked() && p.failures == 0 })
}

// followMembers updates the catalog's members and the partners, and decides which of those need all buckets compared.
func (r *Reconciler) followMembers(now time.Time) {
	requested := r.requested.Load()
	members, boots := r.currentMembers(now)
	r.members = members
	compareAll := r.cfg.Catalog.SetMembers(members) || requested != r.begun
	if now.Sub(r.audited) >= auditEvery && r.cfg.Catalog.Count(protocol.PhaseOpen) > 0 {
		r.audited = now
		compareAll = true
	}

	maps.DeleteFunc(r.peers, func(id peer.ID, p *partner) bool { boot, isLive := boots[id]; return !isLive || boot != p.boot })
	for id, boot := range boots {
		if r.peers[id] == nil {
			r.peers[id] = &partner{cfg: &r.cfg, peer: id, members: &r.members, boot: boot, recheckAt: now.Add(recheckAfter)}
			r.peers[id].restart()
		}
	}
	for _, p := range r.peers {
		isRecheckDue := !p.recheckAt.IsZero() && !now.Before(p.recheckAt)
		if isRecheckDue {
			p.recheckAt = time.Time{}
		}
		if compareAll || isRecheckDue {
			p.restart()
		}
	}

	r.begun = requested
	if len(r.peers) == 0 {
		r.checked.Store(requested)
	}
}

// currentMembers returns the members, and the boot IDs of the other live ones.
func (r *Reconciler) currentMembers(now time.Time) (m catalog.Members, boots map[peer.ID]uint64) {
	c := r.cfg.Cluster
	m = catalog.Members{Self: c.ID(), Live: c.Storing(), Portables: c.PortableCoordinators()}
	alive, boots := c.Alive(), map[peer.ID]uint64{}
	for _, member := range slices.Concat(c.Members(), c.Away()) {
		mayReturn := c.HasRole(member.ID, protocol.RoleStore) && !c.Marks().Of(member.ID).Drained
		isJustLeaving := slices.Contains(alive, member.ID) || now.Sub(member.Turned) < r.cfg.Grace
		switch isLive := slices.Contains(m.Live, member.ID); {
		case isLive && member.ID != m.Self:
			boots[member.ID] = member.Boot
		case !isLive && mayReturn && isJustLeaving:
			m.Absent = append(m.Absent, member.ID)
		}
	}
	slices.Sort(m.Live)
	m.Absent = slices.Compact(slices.Sorted(slices.Values(m.Absent)))
	return m, boots
}

func (r *Reconciler) readSums(ctx context.Context) (map[protocol.JobBucket]catalog.Sums, error) {
	sums := map[protocol.JobBucket]catalog.Sums{}
	for _, b := range r.cfg.Catalog.Buckets() {
		s, err := r.cfg.Catalog.Sums(b)
		if err != nil || ctx.Err() != nil {
			return nil, err
		}
		sums[b] = s
	}
	return sums, nil
}

// countShortage updates Shortage. A new holder counts only once it has been given its jobs.
func (r *Reconciler) countShortage(sums map[protocol.JobBucket]catalog.Sums, isChecked bool) {
	var short protocol.Short
	for _, s := range sums {
		for copies, results := range s.Short {
			short = scheduler.AddShortage(short, protocol.Short{Results: int(results), Copies: copies})
		}
	}
	if short.Results == 0 {
		short = protocol.Short{}
	}
	if isChecked || short.Results >= r.Shortage().Results {
		r.short.Store(&short)
	}
}

func (r *Reconciler) serveSums(_ context.Context, from peer.ID, q *protocol.JobBuckets) (*protocol.JobBucketsAnswer, error) {
	a := &protocol.JobBucketsAnswer{Sums: make([]protocol.JobSum, len(q.Buckets))}
	for i, b := range q.Buckets {
		sums, err := r.cfg.Catalog.Sums(b)
		if err != nil {
			return &protocol.JobBucketsAnswer{}, err
		}
		a.Sums[i] = sums.ByPeer[from].Shared
	}
	return a, nil
}
