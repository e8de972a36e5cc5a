package repair

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/meshnode/meshnode/internal/core/data/pins"
	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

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

// wanted returns the items of which this node may have a copy to keep: the data of the given jobs, pinned
// content, pieces and leased content. With scan, it also includes every other root in the store, such as
// the content of a write whose pin is still on its way, and returns those as cached.
func (l *Loop) wanted(
	ctx context.Context, jobs []protocol.CID, pinned map[protocol.CID]int, scan bool,
) (surveys []*scheduler.Survey, cached map[protocol.CID]bool, err error) {
	ofJob, unneeded, shallow := map[protocol.CID]bool{}, map[protocol.CID]bool{}, map[protocol.CID]bool{}
	for _, id := range jobs {
		items, obsolete, err := l.cfg.Jobs.Items(ctx, id)
		if err != nil {
			return nil, nil, err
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
			return nil, nil, err
		}
		for _, c := range withoutSegments(ctx, l.cfg.Store, local.Whole) {
			others[c] = time.Time{}
		}
		// The blocks of small jobs travel with their ledgers.
		_, err = readJobs(l.cfg.Jobs, func(_ protocol.CID, item scheduler.Item) { delete(others, item.Root) })
		if err != nil {
			return nil, nil, err
		}
	}
	now := l.cfg.Cluster.Clock.Now()
	err = l.cfg.Store.Leases(func(held storage.Lease) error {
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
		return nil, nil, err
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
		return nil, nil, err
	}
	for c, copies := range pinned {
		add(pinnedItem(c, copies))
	}
	cached = map[protocol.CID]bool{}
	for c, until := range others {
		if pinned[c] > 0 || ofJob[c] || unneeded[c] {
			continue
		}
		cached[c] = until.IsZero()
		// Rounding lets the roots share placements. A short lease becomes the default one of a pin.
		item := scheduler.Item{Root: c, Copies: protocol.DefaultCopies}
		if until.After(now.Add(replica.PinLease)) {
			item.Until = until.Truncate(24 * time.Hour).Add(24 * time.Hour)
		}
		add(item)
	}
	return surveys, cached, nil
}

// inventory is like wanted, but returns only what this node holds. Other nodes must hold that if it leaves.
func (l *Loop) inventory(
	ctx context.Context, jobs []protocol.CID, pinned map[protocol.CID]int, scan bool,
) (surveys []*scheduler.Survey, cached map[protocol.CID]bool, err error) {
	if surveys, cached, err = l.wanted(ctx, jobs, pinned, scan); err != nil {
		return nil, nil, err
	}
	for _, s := range surveys {
		if s.Items, err = l.keepLocal(ctx, s.Items, never); err != nil {
			return nil, nil, err
		}
	}
	return surveys, cached, nil
}

// Holdings counts the files and results that this node holds, and their bytes. A small job that has ended counts as
// one result without a size.
func (l *Loop) Holdings(ctx context.Context) (roots int, size int64, err error) {
	pinned, err := localPins(ctx, l.cfg)
	if err != nil {
		return 0, 0, err
	}
	jobs, err := readJobs(l.cfg.Jobs, func(_ protocol.CID, item scheduler.Item) {
		if item.Kind == scheduler.ItemLedger {
			roots++
		}
	})
	if err != nil {
		return 0, 0, err
	}
	surveys, _, err := l.inventory(ctx, jobs, pinned, true)
	seen := map[protocol.CID]bool{}
	for _, s := range surveys {
		for _, item := range s.Items {
			if !seen[item.Root] {
				seen[item.Root], size = true, size+l.sizeOf(ctx, item.Root, item.Kind)
			}
		}
	}
	return roots + len(seen), size, cmp.Or(err, ctx.Err())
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
