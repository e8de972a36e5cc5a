package repair

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/meshnode/meshnode/internal/core/data/lease"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

// This file has the parts of repair and collection that are particular to spread content. A node knows only
// the pieces that it holds, from its leases on them.

// unpinnedGrace is how long pieces stay if there is no trace of their pin. The tree restores lost pins
// every hour, and may need several attempts.
const unpinnedGrace = 24 * time.Hour

// segmentsChanged records that a bucket of pieces has gained or lost a lease. The sender of a piece has
// placed it, so there is a second copy if one is wanted and there is a second node.
func (l *Loop) segmentsChanged(bucket int) {
	copies := min(2, len(l.cfg.Cluster.Storing()))
	l.update(func(now time.Time, m *scheduler.Repair) {
		l.segments = true
		m.Track(now, scheduler.RepairGroup{Key: scheduler.SegmentKey(bucket), Copies: copies, Since: now, Want: protocol.MaxCopies})
	})
}

// trackSegments adds the buckets of the pieces that were here before the start.
func (l *Loop) trackSegments() {
	buckets := map[int]bool{}
	if err := l.cfg.Replicas.Segments.Each(func(item scheduler.Item) { buckets[scheduler.SegmentBucket(item.Root)] = true }); err != nil {
		l.cfg.Logger.Warn("failed to read the leases on segments", "error", err)
	}
	l.update(func(now time.Time, m *scheduler.Repair) {
		for bucket := range buckets {
			l.segments = true
			m.Track(now, scheduler.RepairGroup{Key: scheduler.SegmentKey(bucket), Want: protocol.MaxCopies})
		}
	})
}

// refreshCapacities learns the capacities of new members, if this node has pieces to rank.
func (l *Loop) refreshCapacities(ctx context.Context) {
	var needed bool
	l.read(func(time.Time, *scheduler.Repair) { needed = l.segments })
	if needed {
		l.cfg.Cluster.Capacities(ctx)
		l.refreshMembers()
	}
}

// disregardUnpinned makes surveys ask for no copies of the pieces whose pins are gone. Their holders drop them
// at different times, and would otherwise keep reporting and restoring each other's copies. The items stay,
// so that the audit returns to them: the pin may still be on its way. The other unsettled pieces get the time of
// their pins, which their leases lack.
func (l *Loop) disregardUnpinned(ctx context.Context, surveys []*scheduler.Survey) {
	owners := l.unsettledOwners(surveys)
	states, err := remotePins(ctx, l.cfg, slices.Collect(maps.Keys(owners)))
	if err != nil {
		return
	}
	for _, s := range surveys {
		for i, item := range s.Items {
			switch state := states[item.Owner]; {
			case !item.Primary || !owners[item.Owner]:
			case state.copies+state.spread > 0:
				s.Items[i].Written = state.began
			default:
				s.Items[i].Primary = false
				s.Items[i].Copies = 0
			}
		}
	}
}

// unsettledOwners returns the pinned roots whose pieces lack copies or must move.
func (l *Loop) unsettledOwners(surveys []*scheduler.Survey) map[protocol.CID]bool {
	owners := map[protocol.CID]bool{}
	note := func(item scheduler.Item) {
		if item.Owner != "" && item.Primary {
			owners[item.Owner] = true
		}
	}
	members := len(l.cfg.Cluster.Storing())
	l.read(func(_ time.Time, m *scheduler.Repair) {
		for _, s := range surveys {
			for _, p := range m.Plan(*s) {
				note(p.Item)
			}
			for i, item := range s.Items {
				if len(s.Holders[i]) < min(item.Copies, members) {
					note(item)
				}
			}
		}
	})
	return owners
}

// dropSurplus ends the leases on the pieces of a survey that now belong on other nodes, and are there. The
// collector then frees their space.
func (l *Loop) dropSurplus(ctx context.Context, s *scheduler.Survey) {
	surplus := func(s *scheduler.Survey) (items []scheduler.Item) {
		l.read(func(_ time.Time, m *scheduler.Repair) { items = m.Surplus(*s) })
		return items
	}
	candidates := &scheduler.Survey{Key: s.Key, Items: surplus(s)}
	if len(candidates.Items) == 0 {
		return
	}
	err := l.cfg.Replicas.Segments.Drop(candidates.Items, func() []scheduler.Item {
		l.survey(ctx, []*scheduler.Survey{candidates}, l.cfg.Cluster.Storing(), protocol.MaxCopies)
		return surplus(candidates)
	})
	if err != nil && ctx.Err() == nil {
		l.cfg.Logger.Warn("failed to drop surplus segments", "error", err)
	}
}

// wantedCopies returns the copies that the pieces of some roots need. It leaves out the roots for which that
// is in doubt; see replica.Segments.Review. Unconfirmed holds the roots whose writes were abandoned.
func (c *Collector) wantedCopies(ctx context.Context, roots []protocol.CID, unconfirmed map[protocol.CID]bool) map[protocol.CID]int {
	states, err := c.keepingPins(ctx, roots)
	open := map[protocol.CID]bool{}
	if err == nil {
		err = c.cfg.Store.LeasesUnder(lease.OpenPrefix, func(l storage.Lease) error {
			for _, root := range l.Roots {
				open[root] = open[root] || l.Until.After(time.Now())
			}
			return nil
		})
	}
	if err != nil {
		c.cfg.Logger.Debug("failed to list pins; keeping their segments", "error", err)
		return nil
	}
	wanted, unpinned := map[protocol.CID]int{}, map[protocol.CID]time.Time{}
	for _, root := range roots {
		switch state, found := states[root]; {
		case state.spread > 0:
			wanted[root] = state.spread
		case open[root]:
		case state.copies > 0: // a whole pin, which an earlier release may have put in the place of the spread one
			if len(c.cfg.Replicas.HoldersOf(ctx, root)) >= min(state.copies, len(c.cfg.Cluster.Storing())) {
				wanted[root] = 0
			}
		case found, unconfirmed[root] && c.allPinsSeen():
			wanted[root] = 0
		default: // the writer died, or the pin was lost and the tree will restore it
			if unpinned[root] = cmp.Or(c.unpinned[root], time.Now()); time.Since(unpinned[root]) >= unpinnedGrace && c.offlineStores() == 0 {
				wanted[root] = 0
			}
		}
	}
	c.unpinned = unpinned
	if !slices.Contains(slices.Collect(maps.Values(wanted)), 0) {
		return wanted
	}
	named, err := c.cfg.NamedSpread(ctx) // the tree restores the pins of those
	if err != nil {
		return nil
	}
	for _, root := range named {
		if wanted[root] == 0 {
			delete(wanted, root)
		}
	}
	return wanted
}

// offlineStores returns the number of storing members that are offline or suspected.
func (c *Collector) offlineStores() (n int) {
	for _, m := range c.cfg.Cluster.NotAlive() {
		if c.cfg.Cluster.HasRole(m.ID, protocol.RoleStore) {
			n++
		}
	}
	return n
}

// allPinsSeen reports whether every pin has a live replica. Each was written to a majority of its replicas.
func (c *Collector) allPinsSeen() bool { return c.offlineStores() <= protocol.DefaultCopies/2 }

// withoutSegments removes from some local roots the segments, and what consists of their leaves. Their
// leases say which of them must be kept. The others are a cache.
func withoutSegments(ctx context.Context, store *storage.Store, roots []protocol.CID) []protocol.CID {
	covered := map[protocol.CID]bool{}
	for _, c := range roots {
		var segment protocol.Segment
		if c.Codec() == protocol.CodecDagCBOR && storage.GetDoc(ctx, store, c, &segment) == nil {
			for _, leaf := range segment.Leaves {
				covered[c], covered[leaf] = true, true
			}
		}
	}
	var covers func(c protocol.CID) bool
	covers = func(c protocol.CID) bool {
		if _, known := covered[c]; !known && c.Codec() == protocol.CodecDagPB {
			data, err := store.Get(ctx, c)
			links, malformed := storage.Links(c, data)
			covered[c] = err == nil && malformed == nil && !slices.ContainsFunc(links, func(link protocol.CID) bool { return !covers(link) })
		}
		return covered[c]
	}
	if len(covered) == 0 {
		return roots
	}
	return slices.DeleteFunc(roots, covers)
}
