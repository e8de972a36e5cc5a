package repair

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/core/data/pins"
	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

const (
	// parallelBatches bounds the placements that a drain runs at once.
	parallelBatches = 4
	// maxRetries bounds the roots that are tried alone after their batch failed. One root that does
	// not fit must not hold back the others, but after this many failures the rest will fail too.
	maxRetries = 16
	// maxListed bounds the roots that a handover lists by CID.
	maxListed = 8
)

// drainedRoot is a root that a drain has dealt with.
type drainedRoot struct {
	size int64
	held bool // by enough other nodes
	shortfall
}

// shortfall describes a root that has too few copies on other nodes. It is zero for any other.
type shortfall struct {
	failure       error
	holders       []peer.ID
	lacking       int  // copies
	refusedAsFull bool // some node reported that it is full
}

// readPins finds what is pinned. A full drain asks the region, because this node may hold content whose
// pins are elsewhere.
func (d *drain) readPins(ctx context.Context) (err error) {
	d.pinned, err = localPins(ctx, d.Loop.cfg)
	if err != nil || d.options.Last {
		return err
	}
	all, err := d.Loop.cfg.Entries.List(ctx, protocol.SpacePins, "")
	if err != nil {
		d.Loop.cfg.Logger.Info("failed to list the pins of the region; using the default number of copies", "error", err)
	}
	now := d.cluster.Clock.Now()
	spread := map[protocol.CID]int{}
	for _, e := range all {
		switch p, ok := pins.Decode(e); {
		case !ok || p.Expired(now):
		case p.Spread:
			spread[p.CID] = max(spread[p.CID], p.Copies)
		default:
			d.pinned[p.CID] = max(d.pinned[p.CID], p.Copies)
		}
	}
	return d.findPieces(ctx, spread)
}

// findPieces finds this node's pieces of spread content, given its requested copies. A piece that is only
// cached here has no lease that names its file, but may be the last intact copy.
func (d *drain) findPieces(ctx context.Context, spread map[protocol.CID]int) error {
	for root, copies := range spread {
		pieces, err := d.Loop.cfg.Replicas.PinnedPieces(ctx, root, copies)
		if err != nil && ctx.Err() == nil {
			d.Loop.cfg.Logger.Warn("failed to list the pieces of a file; moving only those that this node must keep", "cid", root, "error", err)
		}
		if pieces, err = d.Loop.keepLocal(ctx, pieces, never); err != nil {
			return err
		}
		d.pieces = append(d.pieces, pieces...)
	}
	return ctx.Err()
}

// withCachedPieces adds to an inventory the pieces that it lacks.
func (d *drain) withCachedPieces(surveys []*scheduler.Survey) []*scheduler.Survey {
	listed := map[protocol.CID]bool{}
	for _, s := range surveys {
		for _, item := range s.Items {
			listed[item.Root] = true
		}
	}
	buckets := map[int][]scheduler.Item{}
	for _, piece := range d.pieces {
		if bucket := scheduler.SegmentBucket(piece.Root); !listed[piece.Root] {
			buckets[bucket] = append(buckets[bucket], piece)
		}
	}
	for bucket, items := range buckets {
		surveys = append(surveys, &scheduler.Survey{Key: scheduler.SegmentKey(bucket), Items: items})
	}
	return surveys
}

// moveData copies this node's data to others. A full drain repeats that until it finds nothing new.
func (d *drain) moveData(ctx context.Context) error {
	for pass := 0; ; pass++ {
		surveys, err := d.inventory(ctx)
		if err != nil {
			return err
		}
		if pass > 0 {
			d.skipArrivals(ctx, surveys)
		}
		batches := d.plan(ctx, surveys)
		if len(batches) == 0 {
			return ctx.Err()
		}
		d.report(d.status)
		err = fanout.Do(ctx, parallelBatches, batches, d.move)
		withdrew := d.forgetWithdrawn()
		if err != nil {
			return err
		}
		if d.options.Last && !withdrew {
			if d.status.Short > 0 { // some may be needed no more
				_, err = d.inventory(ctx)
			}
			return err
		}
	}
}

// inventory returns what other nodes must hold now. It forgets the failed roots that are no longer
// among that, such as the shuffles of a job that ended while they were being copied.
func (d *drain) inventory(ctx context.Context) ([]*scheduler.Survey, error) {
	jobs, err := d.jobs()
	if err != nil {
		return nil, err
	}
	if d.leasedFor, err = d.Loop.cfg.Replicas.Leases.OfJobsAlone(); err != nil {
		return nil, err
	}
	surveys, cached, err := d.Loop.inventory(ctx, jobs, d.pinned, !d.options.Last)
	d.cached = cached
	d.skipDeadCheckpoints(ctx, surveys)
	surveys = d.withCachedPieces(surveys)
	if err != nil || d.status.Short == 0 {
		return surveys, err
	}
	needed := map[protocol.CID]bool{}
	for _, s := range surveys {
		for _, item := range s.Items {
			needed[item.Root] = true
		}
	}
	d.status.Why = ""
	for c, root := range d.roots {
		switch {
		case root.failure == nil:
		case needed[c]:
			d.status.Why = max(d.status.Why, root.failure.Error()) // the same one in every pass
		case root.held: // by another placement
			root.shortfall = shortfall{}
			d.status.Short--
		default:
			d.forget(c)
			d.status.Short--
		}
	}
	return surveys, nil
}

// skipDeadCheckpoints removes the checkpoints that nothing keeps from an inventory. A script leaves one for the collector
// with each save, and no run can find it without a record.
func (d *drain) skipDeadCheckpoints(ctx context.Context, surveys []*scheduler.Survey) {
	for _, s := range surveys {
		s.Items = slices.DeleteFunc(s.Items, func(item scheduler.Item) bool {
			return d.cached[item.Root] && d.Checkpoints.IsCheckpoint(ctx, item.Root)
		})
	}
}

// plan returns the placements for the roots that no earlier pass has seen, and adds them to the
// status. The order is that of the surveys, in which jobs come first.
func (d *drain) plan(ctx context.Context, surveys []*scheduler.Survey) []replica.Placement {
	for _, s := range surveys {
		s.Items = slices.DeleteFunc(s.Items, func(item scheduler.Item) bool { return d.roots[item.Root] != nil })
		s.Holders = make([][]peer.ID, len(s.Items))
	}
	if d.options.Last {
		d.Loop.survey(ctx, surveys, d.successors(), 1)
	} else {
		d.cluster.AwaitCapacities(ctx, protocol.MaxCopies) // a node without one would not count for pieces
	}
	d.Loop.refreshMembers()
	var batches []replica.Placement
	for _, s := range surveys {
		var placements []scheduler.RepairPlacement
		d.Loop.read(func(_ time.Time, m *scheduler.Repair) { placements = m.PlanDrain(*s, d.options.Last) })
		for _, p := range placements {
			for _, batch := range d.Loop.batches(ctx, p) {
				batches = append(batches, d.attribute(batch)...)
			}
			for _, c := range p.Roots {
				d.addRoot(c, drainedRoot{size: d.Loop.sizeOf(ctx, c, p.Kind)})
			}
		}
	}
	for _, s := range surveys {
		for _, item := range s.Items { // any that is still new has a copy elsewhere
			d.addRoot(item.Root, drainedRoot{held: true})
		}
	}
	return batches
}

// addRoot adds a root to the status, unless it is there already because several jobs use it.
func (d *drain) addRoot(c protocol.CID, root drainedRoot) {
	if d.roots[c] != nil {
		return
	}
	d.roots[c] = &root
	d.status.Roots++
	d.status.Bytes += root.size
	if root.held {
		d.status.Held++
		d.status.Copies = 1
	}
}

// move carries out a placement. A full drain counts only verified copies. If some roots fail, move makes
// room on the other nodes, and then tries each of them alone.
func (d *drain) move(ctx context.Context, batch replica.Placement) error {
	mayReclaim := !d.options.Last && !d.hasReclaimed()
	batch.Verify, batch.OnVerified = !d.options.Last, d.recordVerified
	placed, err := d.Loop.cfg.Replicas.Replicate(ctx, batch)
	if err != nil {
		return err
	}
	var failed []int
	for i, c := range batch.Roots {
		if required := d.required(c, batch, placed); len(placed.Holders[i]) >= required {
			d.recordHeld(c, required)
		} else {
			failed = append(failed, i)
		}
	}
	d.recordMade(placed.Made)
	switch needed, err := d.withdrawUnneeded(ctx, batch, failed); {
	case err != nil || len(needed) == 0:
		return err
	case len(needed) < len(failed): // the others may have kept these from being confirmed
		return d.move(ctx, subset(batch, needed...))
	}
	if mayReclaim {
		d.reclaim(ctx)
		return d.move(ctx, subset(batch, failed...))
	}
	if !d.options.Last && !placed.Enough() {
		d.findHolders(ctx, batch, &placed)
	}
	for _, i := range failed {
		if len(batch.Roots) == 1 || !d.mayRetry() {
			d.recordShort(batch.Roots[i], d.shortfallOf(i, batch, placed))
		} else if err := d.move(ctx, subset(batch, i)); err != nil {
			return err
		}
	}
	return nil
}

// subset returns the placement of the roots with the given indexes.
func subset(batch replica.Placement, indexes ...int) replica.Placement {
	all := batch.Roots
	batch.Roots = nil
	for _, i := range indexes {
		batch.Roots = append(batch.Roots, all[i])
	}
	return batch
}

// required returns the copies that a root needs on other nodes: as many as were requested, or one on each.
// A full node does not lower that number, except for a root that nothing keeps.
func (d *drain) required(c protocol.CID, batch replica.Placement, placed scheduler.Placed) int {
	if d.cached[c] {
		return max(1, placed.Want)
	}
	return max(1, min(batch.Copies, placed.Nodes))
}

// findHolders adds the unconfirmed copies to the outcome of a placement, for the amounts in its error. A
// placement that cannot reach its target confirms none.
func (d *drain) findHolders(ctx context.Context, batch replica.Placement, placed *scheduler.Placed) {
	q := replica.Query{Roots: batch.Roots, Among: d.successors()}
	if batch.Shallow {
		q.Roots, q.Blocks = nil, batch.Roots
	}
	found := d.Loop.cfg.Replicas.Find(ctx, q)
	for i, c := range batch.Roots {
		if len(found[c]) < d.required(c, batch, *placed) {
			placed.Holders[i] = found[c]
		}
	}
}

// shortfallOf describes the failure of the root with index i.
func (d *drain) shortfallOf(i int, batch replica.Placement, placed scheduler.Placed) shortfall {
	root, holders := batch.Roots[i], placed.Holders[i]
	required := d.required(root, batch, placed)
	full := placed.Want < min(batch.Copies, placed.Nodes)
	outcome := scheduler.Placed{Copies: len(holders), Want: required, Lacks: root, Why: placed.Why}
	switch {
	case placed.Want == 0:
		outcome.Want = 0
	case slices.Contains(placed.Lost, root):
		outcome.Lost = []protocol.CID{root}
	case full && placed.Why == "":
		outcome.Why = "the other nodes are full"
	}
	failure := replica.PlacementError(subset(batch, i), outcome)
	return shortfall{failure: failure, holders: holders, lacking: required - len(holders), refusedAsFull: full}
}

// mayRetry reports whether another root may be tried alone.
func (d *drain) mayRetry() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.retries++
	return d.retries <= maxRetries
}

// recordShort counts a root as short.
func (d *drain) recordShort(c protocol.CID, s shortfall) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.roots[c].failure == nil { // several jobs may have placed it
		d.status.Short++
	}
	d.roots[c].shortfall = s
	d.status.Why = s.failure.Error()
	d.report(d.status)
}

// recordHeld counts a root as held by at least so many other nodes.
func (d *drain) recordHeld(c protocol.CID, copies int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if root := d.roots[c]; !root.held {
		root.held = true
		d.status.Held++
		d.status.Moved += root.size
	}
	d.status.Copies = min(cmp.Or(d.status.Copies, copies), copies)
}

// recordVerified reports the progress of a placement.
func (d *drain) recordVerified(bytes int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.status.Verified += bytes
	d.report(d.status)
}

// recordMade reports the end of a placement.
func (d *drain) recordMade(copies []scheduler.Made) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.options.Last {
		d.recordHandover(copies)
	}
	d.report(d.status)
}

// recordHandover replaces the status's Handover, because earlier reports may still be in use.
func (d *drain) recordHandover(copies []scheduler.Made) {
	h := &api.Handover{}
	if d.status.Handover != nil {
		h.To = slices.Clone(d.status.Handover.To)
	}
	for _, made := range copies {
		at := slices.IndexFunc(h.To, func(to api.Handed) bool { return to.ID == made.To })
		if at < 0 {
			at, h.To = len(h.To), append(h.To, api.Handed{ID: made.To})
		}
		to := &h.To[at]
		to.Count += len(made.Roots)
		for _, c := range made.Roots {
			to.Bytes += d.roots[c].size
		}
		to.Roots = slices.Concat(to.Roots, made.Roots[:min(len(made.Roots), maxListed-len(to.Roots))])
	}
	d.status.Handover = h
}

// finishHandover adds the roots that are still only on this node, largest first.
func (d *drain) finishHandover() {
	if !d.options.Last {
		return
	}
	d.recordHandover(nil)
	only := slices.DeleteFunc(slices.Sorted(maps.Keys(d.roots)), func(c protocol.CID) bool { return d.roots[c].held })
	slices.SortStableFunc(only, func(a, b protocol.CID) int { return cmp.Compare(d.roots[b].size, d.roots[a].size) })
	h := d.status.Handover
	h.Count = len(only)
	h.Only = only[:min(len(only), maxListed)]
	for _, c := range only {
		h.Bytes += d.roots[c].size
	}
}
