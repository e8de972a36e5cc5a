package repair

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/internal/core/data/trash"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

// A node keeps its copies of the trash until it needs their space. It then drops the oldest, without a word to other
// nodes, which keep theirs.

// trashCutoff is the time up to which this node has given up the trash. It is safe for concurrent use.
type trashCutoff struct {
	micros atomic.Int64

	dropping lifetime.Turn // held while the cutoff advances; guards the rest
	// After a search that has found no trash, the next one waits for a change of the entries, or until restsUntil.
	changes    uint64
	restsUntil time.Time
}

func (t *trashCutoff) time() time.Time { return time.UnixMicro(t.micros.Load()) }

// count changes some states so that the items that this node keeps count as pins, and returns them.
func (t *trashCutoff) count(states pinStates) pinStates {
	for root, state := range states {
		states[root] = state.withTrash(t.time())
	}
	return states
}

// keepingPins is like remotePins, but counts the items of the trash that this node keeps.
func (c *Collector) keepingPins(ctx context.Context, roots []protocol.CID) (pinStates, error) {
	states, err := remotePins(ctx, c.cfg.Config, roots)
	return c.trash.count(states), err
}

// heldTrash returns an item for each root that only the trash keeps on this node, the oldest first. The size of each
// is about what it takes here.
func (c *Collector) heldTrash(ctx context.Context) (items []trash.Item, err error) {
	states, err := storedPins(ctx, c.cfg.Config)
	if err != nil {
		return nil, err
	}
	leased, err := c.leasedRoots()
	if err != nil {
		return nil, err
	}
	leased = slices.DeleteFunc(leased, func(root protocol.CID) bool { return states[root] != pinState{} })
	remote, _ := remotePins(ctx, c.cfg.Config, leased) // without them, those roots stay
	for _, root := range leased {
		states[root] = remote[root]
	}

	nodes := int64(max(1, len(c.cfg.Cluster.Storing())))
	for root, state := range states {
		if state.isPinned() || !state.withTrash(c.trash.time()).isPinned() {
			continue
		}
		item := *state.trash
		if item.Info.Spread {
			item.Info.Size = item.Info.Size / nodes * min(nodes, int64(item.Info.Copies))
		} else if _, absent := c.cfg.Store.Size(ctx, root); absent != nil {
			continue
		}
		items = append(items, item)
	}
	slices.SortFunc(items, func(a, b trash.Item) int { return a.Removed.Compare(b.Removed) })
	return items, ctx.Err()
}

// leasedRoots returns the roots of which this node holds a copy or a piece for pins that it may not store.
func (c *Collector) leasedRoots() (roots []protocol.CID, err error) {
	err = c.cfg.Store.Leases(func(l storage.Lease) error {
		if strings.HasPrefix(l.Name, replica.PinLeasePrefix) {
			roots = append(roots, l.Roots...)
		}
		return nil
	})
	if err == nil {
		err = c.cfg.Replicas.Segments.Each(func(item scheduler.Item) {
			if item.Primary {
				roots = append(roots, item.Owner)
			}
		})
	}
	slices.Sort(roots)
	return slices.Compact(roots), err
}

func sizeOf(items []trash.Item) (size int64) {
	for _, item := range items {
		size += item.Info.Size
	}
	return size
}

// dropSomeTrash implements replica.Space.DropTrash. If the need is unknown, it drops the older half.
func (c *Collector) dropSomeTrash(ctx context.Context, copySize int64) bool {
	_, dropped := c.dropTrash(ctx, func(held int64) int64 {
		space := c.cfg.Store.Space()
		switch lacking := copySize + space.Reserve - space.Free; {
		case copySize == 0:
			return held/2 + 1
		case lacking > held:
			return 0
		default:
			return max(lacking, held/8)
		}
	})
	return dropped
}

// makeRoom drops trash until a copy of some size fits, unless not even a write of that size would then fit. It
// returns about how many bytes of trash are left, if it has had to look.
func (c *Collector) makeRoom(ctx context.Context, size int64) (left int64) {
	for dropped := true; dropped; {
		space := c.cfg.Store.Space()
		lacking := max(size, 1) + space.Reserve - space.Free
		if lacking <= 0 {
			break
		}
		left, dropped = c.dropTrash(ctx, func(held int64) int64 {
			if space.Free+held < size {
				return 0
			}
			return max(lacking, held/8) // each round is a collection
		})
	}
	return left
}

// dropTrash drops the oldest trash on this node. The function choose returns how many of the bytes that it holds must
// go at least. DropTrash returns the bytes that are left.
func (c *Collector) dropTrash(ctx context.Context, choose func(held int64) int64) (left int64, dropped bool) {
	t := &c.trash
	release, err := t.dropping.Take(ctx)
	if err != nil {
		return 0, false
	}
	defer release()
	began, changes := time.Now(), c.cfg.Entries.Changes()
	if changes == t.changes && began.Before(t.restsUntil) {
		return 0, false
	}

	items, err := c.heldTrash(ctx)
	if err != nil || len(items) == 0 {
		t.changes = changes
		t.restsUntil = time.Now().Add(fullRestFactor * time.Since(began))
		return 0, false
	}
	left = sizeOf(items)
	wanted := left - choose(left)
	for i := 0; i < len(items) && left > wanted; i++ {
		t.micros.Store(items[i].Removed.UnixMicro())
		left -= items[i].Info.Size
		dropped = true
	}
	if dropped {
		c.cfg.Logger.Warn("this node is short of space, and drops its copies of the trash", "removed_until", t.time())
		_, _ = c.collectAndLog(ctx, storage.CollectOptions{All: true})
	}
	return left, dropped
}
