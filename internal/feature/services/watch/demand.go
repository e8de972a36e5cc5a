package watch

import (
	"context"
	"sync/atomic"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/job/service"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/scheduler"
)

// demand holds the open requests of a balancer.
type demand struct {
	balancer uint64
	open     atomic.Int64
	peak     atomic.Int64  // since the last report
	wake     chan struct{} // is signaled when peak leaves 0
}

// SetDemand sets the number of open requests, including those that wait for a replica. It is cheap enough to be
// called for each change.
func (w *Watch) SetDemand(open int) {
	d, n := &w.demand, int64(min(open, scheduler.MaxDemand))
	d.open.Store(n)
	for peak := d.peak.Load(); n > peak; peak = d.peak.Load() {
		if d.peak.CompareAndSwap(peak, n) && peak == 0 {
			lifetime.Signal(d.wake)
		}
	}
}

// reportDemand reports to the coordinators while requests are open, and the first one at once.
func (w *Watch) reportDemand(ctx context.Context) {
	d := &w.demand
	for lifetime.Await(ctx, d.wake) {
		if view, _ := w.View(); len(view.Replicas) == 0 {
			lifetime.Signal(w.wake)
		}
		for {
			open := d.open.Load()
			peak := max(open, d.peak.Swap(open))
			w.report(int(peak))
			if !lifetime.Sleep(ctx, scheduler.DemandEvery) || peak == 0 {
				break
			}
		}
	}
}

// report sends the demand to all coordinators of the open versions, so that a new active one has it.
func (w *Watch) report(open int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, v := range w.versions {
		if spec := v.manifest.Service; v.state.State.Ended() || spec.Min == spec.Max {
			continue
		}
		q := &service.Demand{Job: v.job, Balancer: w.demand.balancer, Open: open, For: w.watcher.Finder.CallingJob()}
		for _, id := range v.state.Stewards {
			rpc.Tell(w.watcher.Finder.Cluster.Wire, id, service.DemandCall, q)
		}
	}
}
