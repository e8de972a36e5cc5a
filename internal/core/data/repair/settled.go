package repair

import (
	"context"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/data/pins"
	"github.com/meshnode/meshnode/storage"
)

// A collection reads every block, pin and job of the node. An idle node skips it while it would find nothing.

// maxSettled bounds that time, because other nodes' copies and decisions can also make a block unneeded.
const maxSettled = 6 * time.Hour

// settlement describes a node after a collection that has left no garbage.
type settlement struct {
	changes uint64    // see storage.Store.Changes
	members []peer.ID // the live storing ones
	until   time.Time // when a lease or a pin first needs attention; zero if the node has not settled
}

// collectIfDue runs the periodic collection, unless nothing has changed since the last one.
func (c *Collector) collectIfDue(ctx context.Context) {
	if c.isSettled() {
		// These depend on other nodes, and write to the store if they find anything.
		c.cfg.Retention.ReleaseRest(ctx)
		if err := c.reviewPieces(ctx); err == nil && c.isSettled() {
			return
		}
	}

	c.settled = settlement{changes: c.cfg.Store.Changes(), members: c.cfg.Cluster.Storing()}
	done, err := c.collectAndLog(ctx, storage.CollectOptions{})
	if err == nil && done.Waiting == 0 {
		c.settled.until = c.nextExpiry(ctx)
	}
}

func (c *Collector) isSettled() bool {
	isUnchanged := c.settled.changes == c.cfg.Store.Changes() && slices.Equal(c.settled.members, c.cfg.Cluster.Storing())
	return isUnchanged && c.cfg.Cluster.Clock.Now().Before(c.settled.until)
}

// nextExpiry returns when the next collection is needed at the latest, or the zero time if that is unknown.
func (c *Collector) nextExpiry(ctx context.Context) time.Time {
	now := c.cfg.Cluster.Clock.Now()
	next := now.Add(maxSettled)
	note := func(end time.Time) {
		if end.Before(next) {
			next = end
		}
	}
	leaseErr := c.cfg.Store.Leases(func(l storage.Lease) error {
		note(l.Until.Add(-collectEvery)) // the last collection before its end renews it
		return ctx.Err()
	})
	pinErr := pins.Each(ctx, c.cfg.Store.Entries(), now, func(p pins.Pin) {
		if !p.Until.IsZero() {
			note(p.Until)
		}
	})
	if leaseErr != nil || pinErr != nil {
		return time.Time{}
	}
	return next
}
