package meshfs

import (
	"context"
	"time"

	"github.com/meshnode/meshnode/internal/base/lifetime"
)

const (
	// repairDelay lets the entries of one merge arrive before directories are checked.
	repairDelay = time.Second
	// repairRetry is the delay after a repair has failed.
	repairRetry = 5 * time.Second
	// sweepEvery is how often all local entries are checked for orphans. In a large region, the
	// replicas of an orphan do not see the removal of its directory.
	sweepEvery = 10 * time.Minute
	// sweepAfterChange is the delay from a change of membership to a sweep.
	sweepAfterChange = 5 * time.Second
	// sweepShare limits sweeps to one part in so many of the time.
	sweepShare = 20
	// Pins are compared with names soon after the start, and then at long intervals.
	repinFirst = time.Minute
	repinEvery = time.Hour
)

// Run repairs orphans and pins in the background until ctx is canceled. Call it once the node has
// joined its mesh.
func (t *Tree) Run(ctx context.Context) {
	sweep, repin := time.NewTimer(repairDelay), time.NewTimer(repinFirst)
	defer sweep.Stop()
	defer repin.Stop()
	var rested time.Time // no sweep begins before this
	sweepSoon := func() { sweep.Reset(max(sweepAfterChange, time.Until(rested))) }
	changed := t.cfg.Changed()
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-changed:
			changed = t.cfg.Changed()
			sweepSoon()
		case <-t.orphans.suspects.added:
			lifetime.Sleep(ctx, repairDelay)
			dirs, overflow := t.orphans.suspects.take()
			if overflow {
				sweepSoon()
			}
			t.orphans.repair(ctx, dirs)
		case <-sweep.C:
			began := time.Now()
			dirs, err := parentsOf(ctx, t.scanLocal)
			t.logFailure(ctx, "failed to look for orphans", err)
			rested = time.Now().Add(lifetime.RestFor(sweepShare, time.Since(began)))
			t.orphans.repair(ctx, dirs)
			sweep.Reset(sweepEvery)
		case <-repin.C:
			t.logFailure(ctx, "failed to compare pins with names", t.pins.reconcile(ctx))
			repin.Reset(repinEvery)
		}
	}
}

func (t *Tree) logFailure(ctx context.Context, message string, err error) {
	if err != nil && ctx.Err() == nil {
		t.cfg.Logger.Info(message, "error", err)
	}
}
