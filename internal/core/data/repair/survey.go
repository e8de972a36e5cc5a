package repair

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/core/data/pins"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

// load returns the items of a group that this node must survey: those that it holds, the ledger,
// and those that it oversees if it is the coordinator.
func (l *Loop) load(ctx context.Context, key string) *scheduler.Survey {
	var coordinator, hasPortables bool
	l.read(func(_ time.Time, m *scheduler.Repair) {
		coordinator, hasPortables = m.Coordinates(key), m.RanksPortables()
	})
	items, err := l.items(ctx, key)
	if err == nil {
		items, err = l.keepLocal(ctx, items, func(item scheduler.Item) bool {
			// The holders of a job's inputs and logs need not know the job, and may all be portable.
			leased := !item.Until.IsZero() && item.Owner == ""
			return coordinator && (item.Primary || leased && hasPortables)
		})
	}
	if err != nil && ctx.Err() == nil {
		l.cfg.Logger.Warn("failed to read what must be kept", "error", err)
	}
	return &scheduler.Survey{Key: key, Items: items, Incomplete: err != nil}
}

// items returns the desired state of a bucket of pins, a bucket of pieces or a job.
func (l *Loop) items(ctx context.Context, key string) ([]scheduler.Item, error) {
	if bucket, ok := scheduler.SegmentBucketOf(key); ok {
		return l.cfg.Replicas.Segments.Bucket(bucket)
	}
	bucket, isBucket := l.buckets[key]
	if !isBucket {
		items, _, err := l.cfg.Jobs.Items(ctx, protocol.CID(key))
		return items, err
	}
	var names []protocol.EntryName
	store := l.cfg.Store.Entries()
	beforePins := protocol.EntryName{Space: protocol.SpacePins, Key: "\x00"}
	err := store.Versions(bucket, beforePins, func(v protocol.Version) (bool, error) {
		if v.Name.Space == protocol.SpacePins {
			names = append(names, v.Name)
		}
		return v.Name.Space == protocol.SpacePins, ctx.Err()
	})
	if err != nil {
		return nil, err
	}
	var items []scheduler.Item
	now := l.cfg.Cluster.Clock.Now()
	for _, name := range names {
		_, e, err := store.Get(name)
		if err != nil && !errors.Is(err, storage.ErrNotFound) {
			return nil, err
		}
		switch p, ok := pins.Decode(e); {
		case !ok || p.Expired(now) || p.Spread:
		case len(items) > 0 && items[len(items)-1].Root == p.CID: // the pins of a root are adjacent
			item := &items[len(items)-1]
			item.Copies = max(item.Copies, p.Copies)
			if p.At.Before(item.Written) {
				item.Written = p.At
			}
		default:
			item := pinnedItem(p.CID, p.Copies)
			item.Written = p.At
			items = append(items, item)
		}
	}
	return items, nil
}

func pinnedItem(root protocol.CID, copies int) scheduler.Item {
	return scheduler.Item{Root: root, Copies: copies, Primary: true, Ranked: true}
}

// keepLocal removes the items that this node does not hold, except ledgers and those that always
// accepts. Even a partial ledger must reach the job's coordinators if no node has a complete one.
func (l *Loop) keepLocal(ctx context.Context, items []scheduler.Item, always func(scheduler.Item) bool) ([]scheduler.Item, error) {
	var out []scheduler.Item
	for _, item := range items {
		keep, err := item.Kind == scheduler.ItemLedger || always(item), error(nil)
		switch {
		case keep:
		case item.Kind == scheduler.ItemBlock:
			keep, err = l.cfg.Store.Has(ctx, item.Root)
		case item.Job != "":
			keep, err = l.cfg.Store.HasResult(ctx, item.Root)
		default:
			keep, err = l.cfg.Store.Complete(ctx, item.Root)
		}
		if err != nil {
			return nil, err
		}
		if keep {
			out = append(out, item)
		}
	}
	return out, nil
}

func never(scheduler.Item) bool { return false }

// firstWave is the number of nodes that a survey asks first. Each further wave is twice as large.
const firstWave = 3

// survey finds the holders of the surveys' items among some nodes. It asks them in rank order, this
// node first, and stops for an item once it has found min(item.Copies, enough) holders. All the
// questions of one wave to one node share an RPC.
func (l *Loop) survey(ctx context.Context, surveys []*scheduler.Survey, nodes []peer.ID, enough int) {
	type position struct {
		survey *scheduler.Survey
		index  int
	}
	self, last := l.cfg.Cluster.ID(), l.cfg.Cluster.HolderRanking()
	orders := make([][]peer.ID, len(surveys))
	var capacities scheduler.Capacities
	for i, s := range surveys {
		if _, weighted := scheduler.SegmentBucketOf(s.Key); weighted && capacities == nil {
			capacities = l.cfg.Cluster.Capacities(ctx)
		}
		s.Holders = make([][]peer.ID, len(s.Items))
		orders[i] = last.Last(capacities.Rank(s.Key, nodes))
	}
	for from, size := 0, firstWave; from < len(nodes); from, size = from+size, 2*size {
		questions := map[peer.ID][]position{}
		for i, s := range surveys {
			ask := l.cfg.Cluster.Others(orders[i][min(from, len(orders[i])):min(from+size, len(orders[i]))])
			if from == 0 && slices.Contains(nodes, self) {
				ask = append(ask, self)
			}
			for j, item := range s.Items {
				// A ranked item needs answers from all its designated nodes, wherever else it is.
				// This node's piece does not count before its turn, because it may be surplus. Nor
				// does any copy of a portable node, because a stationary one may have its place.
				found := len(s.Holders[j])
				waitsItsTurn := item.Owner != "" || last[self]
				if waitsItsTurn && slices.Index(orders[i], self) >= from && slices.Contains(s.Holders[j], self) {
					found--
				}
				if found >= min(item.Copies, enough) && (!item.Ranked || from >= min(item.Copies, enough)) {
					continue
				}
				for _, id := range ask {
					questions[id] = append(questions[id], position{s, j})
				}
			}
		}
		var mu sync.Mutex
		fanout.Each(len(questions), slices.Collect(maps.Keys(questions)), func(_ int, id peer.ID) {
			positions := questions[id]
			items := make([]scheduler.Item, len(positions))
			for i, p := range positions {
				items[i] = p.survey.Items[p.index]
			}
			held, err := l.cfg.Replicas.Inventory(ctx, id, items)
			mu.Lock()
			defer mu.Unlock()
			for i, p := range positions {
				if err != nil {
					p.survey.Incomplete = true
				} else if held[i] {
					p.survey.Holders[p.index] = append(p.survey.Holders[p.index], id)
				}
			}
		})
	}
}

// OnlyHere returns the pinned roots, pieces, job data and job IDs that no other storing node holds.
func (l *Loop) OnlyHere(ctx context.Context) []protocol.CID {
	keys := slices.Collect(maps.Keys(l.buckets))
	for bucket := range scheduler.SegmentBuckets {
		keys = append(keys, scheduler.SegmentKey(bucket))
	}
	_ = l.cfg.Jobs.Each(func(job protocol.CID, _ []scheduler.Item) { keys = append(keys, string(job)) })
	var surveys []*scheduler.Survey
	for _, key := range keys {
		items, _ := l.items(ctx, key) // what cannot be read is not held
		items, _ = l.keepLocal(ctx, items, never)
		surveys = append(surveys, &scheduler.Survey{Key: key, Items: items})
	}
	l.survey(ctx, surveys, l.cfg.Cluster.Others(l.cfg.Cluster.Storing()), 1)
	var only []protocol.CID
	for _, s := range surveys {
		for i, item := range s.Items {
			if len(s.Holders[i]) == 0 {
				only = append(only, item.Root)
			}
		}
	}
	return only
}
