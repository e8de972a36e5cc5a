package repair

import (
	"cmp"
	"context"
	"slices"

	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// Jobs go on during a drain. What they stop needing must not fail it, and what they produce on other nodes
// must not prolong it.

// withdrawUnneeded returns those of a placement's failed roots, by index, that its job still needs, and
// withdraws the others. Nodes confirm no copy for a removed job or a dropped run, and they may hear of that
// before this node does.
func (d *drain) withdrawUnneeded(ctx context.Context, batch replica.Placement, failed []int) (remaining []int, err error) {
	job := cmp.Or(batch.Job, batch.For)
	if len(failed) == 0 || !job.Defined() {
		return failed, nil
	}
	if d.isOfNoLedger(batch) {
		return d.excuseRemoved(ctx, batch, failed), nil
	}
	d.Loop.cfg.Jobs.CatchUp(ctx, job)
	items, _, err := d.Loop.cfg.Jobs.Items(ctx, job)
	if err != nil {
		return nil, err
	}
	needed := map[protocol.CID]bool{}
	for _, item := range items {
		if item.Kind != scheduler.ItemLedger { // it has the same root as the manifest
			needed[item.Root] = true
		}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, i := range failed {
		if root := batch.Roots[i]; needed[root] {
			remaining = append(remaining, i)
		} else {
			d.withdrawn = append(d.withdrawn, root)
		}
	}
	return remaining, nil
}

// forgetWithdrawn ends a pass, and reports whether it withdrew any root. It forgets those that no other
// placement has dealt with, so that the next pass moves any that is needed for another reason.
func (d *drain) forgetWithdrawn() bool {
	withdrawn := d.withdrawn
	d.withdrawn = nil
	for _, c := range withdrawn {
		if root := d.roots[c]; root != nil && !root.held && root.failure == nil {
			d.forget(c)
		}
	}
	return len(withdrawn) > 0
}

// forget removes a root that is not held from the status.
func (d *drain) forget(c protocol.CID) {
	d.status.Roots--
	d.status.Bytes -= d.roots[c].size
	delete(d.roots, c)
}

// skipArrivals removes from a later pass the new data of jobs, and the new cached roots, that another node
// holds. A draining node accepts no copies, so no node relies on these. They keep arriving while a job runs,
// because small results travel in their receipts.
func (d *drain) skipArrivals(ctx context.Context, surveys []*scheduler.Survey) {
	var arrivals []*scheduler.Survey
	for _, s := range surveys {
		_, ofPins := d.Loop.buckets[s.Key]
		arrived := &scheduler.Survey{Key: s.Key}
		for _, item := range s.Items {
			ofJob := !ofPins && item.Owner == ""
			if d.roots[item.Root] == nil && (ofJob || d.cached[item.Root]) {
				// Without its job, because the holder may have dropped the receipt already.
				arrived.Items = append(arrived.Items, scheduler.Item{Root: item.Root, Kind: item.Kind, Copies: 1})
			}
		}
		arrivals = append(arrivals, arrived)
	}
	d.Loop.survey(ctx, arrivals, d.successors(), 1)
	for i, arrived := range arrivals {
		elsewhere := map[protocol.CID]bool{}
		for j, item := range arrived.Items {
			elsewhere[item.Root] = len(arrived.Holders[j]) > 0
		}
		surveys[i].Items = slices.DeleteFunc(surveys[i].Items, func(item scheduler.Item) bool { return elsewhere[item.Root] })
	}
}
