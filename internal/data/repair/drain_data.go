package repair

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/data/pins"
	"github.com/meshnode/meshnode/internal/data/replica"
	"github.com/meshnode/meshnode/internal/fanout"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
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
	size    int64
	held    bool  // by enough other nodes
	failure error // why it is counted as short, if it is
}

// pinnedRoots returns the requested copies of pinned roots. A full drain asks the region, because
// this node may hold content whose pins are elsewhere.
func (d *drain) pinnedRoots(ctx context.Context) (map[protocol.CID]int, error) {
	pinned, err := localPins(ctx, d.Loop.cfg)
	if err != nil || d.options.Last {
		return pinned, err
	}
	all, err := d.Loop.cfg.Entries.List(ctx, protocol.SpacePins, "")
	if err != nil {
		d.Loop.cfg.Logger.Info("failed to list the pins of the region; using the default number of copies", "error", err)
	}
	now := d.cluster.Clock.Now()
	for _, e := range all {
		if p, ok := pins.Decode(e); ok && !p.Expired(now) && !p.Spread {
			pinned[p.CID] = max(pinned[p.CID], p.Copies)
		}
	}
	return pinned, ctx.Err()
}

// localPins returns the requested whole copies of the roots whose pins this node stores.
func localPins(ctx context.Context, cfg Config) (map[protocol.CID]int, error) {
	pinned := map[protocol.CID]int{}
	err := pins.Each(ctx, cfg.Store.Entries(), cfg.Cluster.Clock.Now(), func(p pins.Pin) {
		if !p.Spread {
			pinned[p.CID] = max(pinned[p.CID], p.Copies)
		}
	})
	return pinned, err
}

// inventory returns what other nodes must hold if this one leaves: the local data of the given
// jobs, pinned content, pieces and leased content. With scan, it also includes every other root in the
// store, such as the content of a write whose pin is still on its way.
func (l *Loop) inventory(ctx context.Context, jobs []protocol.CID, pinned map[protocol.CID]int, scan bool) ([]*scheduler.Survey, error) {
	var surveys []*scheduler.Survey
	ofJob, unneeded, shallow := map[protocol.CID]bool{}, map[protocol.CID]bool{}, map[protocol.CID]bool{}
	for _, id := range jobs {
		items, obsolete, err := l.cfg.Jobs.Items(ctx, id)
		if err != nil {
			return nil, err
		}
		for _, c := range obsolete {
			unneeded[c] = true
		}
		for _, item := range items {
			ofJob[item.Root], shallow[item.Root] = true, item.Kind == scheduler.ItemBlock
		}
		items = slices.DeleteFunc(items, func(item scheduler.Item) bool { return item.Kind == scheduler.ItemLedger })
		surveys = append(surveys, &scheduler.Survey{Key: string(id), Items: items})
	}

	others := map[protocol.CID]time.Time{} // with the time that a new holder must keep them
	if scan {
		local, err := l.cfg.Store.Roots(ctx, func(c protocol.CID) bool { return shallow[c] })
		if err != nil {
			return nil, err
		}
		for _, c := range withoutSegments(ctx, l.cfg.Store, local.Whole) {
			others[c] = time.Time{}
		}
	}
	now := l.cfg.Cluster.Clock.Now()
	err := l.cfg.Store.Leases(func(held storage.Lease) error {
		if strings.HasPrefix(held.Name, replica.SegmentLeasePrefix) {
			return nil
		}
		// A pin on another node may need the copy, whatever jobs say, and even if the collector has
		// not yet renewed the lease.
		forPin := strings.HasPrefix(held.Name, replica.PinLeasePrefix)
		for _, c := range held.Roots {
			if forPin {
				delete(unneeded, c)
			}
			if (forPin || held.Until.After(now)) && held.Until.After(others[c]) {
				others[c] = held.Until
			}
		}
		return ctx.Err()
	})
	if err != nil {
		return nil, err
	}

	byKey := map[string]*scheduler.Survey{}
	add := func(item scheduler.Item) {
		key := replica.PinKey(item.Root)
		if item.Owner != "" {
			key = scheduler.SegmentKey(scheduler.SegmentBucket(item.Root))
		}
		if byKey[key] == nil {
			byKey[key] = &scheduler.Survey{Key: key}
			surveys = append(surveys, byKey[key])
		}
		byKey[key].Items = append(byKey[key].Items, item)
	}
	if err := l.cfg.Replicas.Segments.Each(add); err != nil {
		return nil, err
	}
	for c, copies := range pinned {
		add(pinnedItem(c, copies))
	}
	for c, until := range others {
		if pinned[c] > 0 || ofJob[c] || unneeded[c] {
			continue
		}
		// Rounding lets the roots share placements. A short lease becomes the default one of a pin.
		item := scheduler.Item{Root: c, Copies: protocol.DefaultCopies}
		if until.After(now.Add(replica.PinLease)) {
			item.Until = until.Truncate(24 * time.Hour).Add(24 * time.Hour)
		}
		add(item)
	}
	for _, s := range surveys {
		if s.Items, err = l.keepLocal(ctx, s.Items, never); err != nil {
			return nil, err
		}
	}
	return surveys, nil
}

// Holdings counts the files and results that this node holds, and their bytes.
func (l *Loop) Holdings(ctx context.Context) (roots int, size int64, err error) {
	pinned, err := localPins(ctx, l.cfg)
	if err != nil {
		return 0, 0, err
	}
	jobs, err := l.cfg.Jobs.IDs()
	if err != nil {
		return 0, 0, err
	}
	surveys, err := l.inventory(ctx, jobs, pinned, true)
	seen := map[protocol.CID]bool{}
	for _, s := range surveys {
		for _, item := range s.Items {
			if !seen[item.Root] {
				seen[item.Root], size = true, size+l.sizeOf(ctx, item.Root, item.Kind)
			}
		}
	}
	return len(seen), size, cmp.Or(err, ctx.Err())
}

// sizeOf returns the size of the local blocks that a copy of an item has, or 0 if it is unknown.
func (l *Loop) sizeOf(ctx context.Context, root protocol.CID, kind scheduler.ItemKind) int64 {
	weigh := l.cfg.Store.Weigh
	if kind == scheduler.ItemBlock {
		weigh = l.cfg.Store.Size
	}
	size, err := weigh(ctx, root)
	if err != nil {
		l.cfg.Logger.Debug("failed to compute a size", "root", root, "error", err)
		return 0
	}
	return size
}

// moveData copies this node's data to others. A full drain repeats that until it finds nothing new.
func (d *drain) moveData(ctx context.Context, pinned map[protocol.CID]int) error {
	for {
		surveys, err := d.inventory(ctx, pinned)
		if err != nil {
			return err
		}
		batches := d.plan(ctx, surveys)
		if len(batches) == 0 {
			return ctx.Err()
		}
		d.report(d.status)
		if err := fanout.Do(ctx, parallelBatches, batches, d.move); err != nil {
			return err
		}
		if d.options.Last {
			if d.status.Short > 0 { // some may be needed no more
				_, err = d.inventory(ctx, pinned)
			}
			return err
		}
	}
}

// inventory returns what other nodes must hold now. It forgets the failed roots that are no longer
// among that, such as the shuffles of a job that ended while they were being copied.
func (d *drain) inventory(ctx context.Context, pinned map[protocol.CID]int) ([]*scheduler.Survey, error) {
	jobs, err := d.jobs()
	if err != nil {
		return nil, err
	}
	surveys, err := d.Loop.inventory(ctx, jobs, pinned, !d.options.Last)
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
			root.failure, d.status.Short = nil, d.status.Short-1
		default:
			delete(d.roots, c)
			d.status.Roots, d.status.Short, d.status.Bytes = d.status.Roots-1, d.status.Short-1, d.status.Bytes-root.size
		}
	}
	return surveys, nil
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
	}
	d.Loop.refreshMembers()
	var batches []replica.Placement
	for _, s := range surveys {
		var placements []scheduler.RepairPlacement
		d.Loop.read(func(_ time.Time, m *scheduler.Repair) { placements = m.PlanDrain(*s, d.options.Last) })
		for _, p := range placements {
			batches = append(batches, d.Loop.batches(ctx, p)...)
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

// move carries out a placement. If some of its roots fail, it tries each of them alone.
func (d *drain) move(ctx context.Context, batch replica.Placement) error {
	placed, err := d.Loop.cfg.Replicas.Replicate(ctx, batch)
	if err != nil {
		return err
	}
	failure := replica.PlacementError(batch, placed)
	failed := placed.Short
	if failure != nil && placed.Want == 0 {
		failed = batch.Roots
	}
	d.record(placed, slices.DeleteFunc(slices.Clone(batch.Roots), func(c protocol.CID) bool { return slices.Contains(failed, c) }))
	for _, c := range failed {
		if d.retryOrFail(c, len(batch.Roots) > 1, failure) {
			alone := batch
			alone.Roots = []protocol.CID{c}
			if err := d.move(ctx, alone); err != nil {
				return err
			}
		}
	}
	return nil
}

// retryOrFail reports whether a failed root should be tried alone, and otherwise counts it as short.
func (d *drain) retryOrFail(c protocol.CID, mayRetry bool, failure error) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if mayRetry && d.retries < maxRetries {
		d.retries++
		return true
	}
	if d.roots[c].failure == nil { // several jobs may have placed it
		d.status.Short++
	}
	d.roots[c].failure, d.status.Why = failure, failure.Error()
	d.report(d.status)
	return false
}

// record adds the outcome of a placement to the status.
func (d *drain) record(placed scheduler.Placed, held []protocol.CID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, c := range held {
		if root := d.roots[c]; !root.held {
			root.held = true
			d.status.Held++
			d.status.Moved += root.size
		}
	}
	if len(held) > 0 && (d.status.Copies == 0 || placed.Want < d.status.Copies) {
		d.status.Copies = placed.Want
	}
	if d.options.Last {
		d.recordHandover(placed.Made)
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
	h.Count, h.Only = len(only), only[:min(len(only), maxListed)]
	for _, c := range only {
		h.Bytes += d.roots[c].size
	}
}
