package retention

import (
	"slices"

	"github.com/meshnode/meshnode/internal/core/job/catalog"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// A node may have millions of durable calls. This file answers for them from their rows in the catalog, without
// reading their manifests and ledgers.

// listsNeeds reports whether a row says all that its job needs until it expires. Such a job has nothing to release.
// A job of another region does not count, because this node has to ask whether it was removed. Nor does a
// removed job, until it is erased.
func listsNeeds(r *catalog.Row) bool {
	if r.Removed {
		return r.IsErased
	}
	return len(r.Roots) > 0 && !r.IsRemote
}

// Each implements repair.Jobs.
func (p *Policy) Each(f func(job protocol.CID, listed []scheduler.Item)) error {
	var items []scheduler.Item
	return p.EachJob(func(job protocol.CID, r *catalog.Row) {
		if r == nil || !listsNeeds(r) {
			f(job, nil)
			return
		}

		if !r.IsErased {
			items = appendNeeds(items[:0], r)
			f(job, items)
		}
	})
}

func appendNeeds(items []scheduler.Item, r *catalog.Row) []scheduler.Item {
	items = append(items, scheduler.Item{Root: r.Job, Kind: scheduler.ItemBlock})
	if r.Phase != protocol.PhaseOpen {
		items = append(items, scheduler.Item{Root: r.Job, Kind: scheduler.ItemLedger})
	}
	for _, root := range r.Roots {
		items = append(items, scheduler.Item{Root: root, Kind: scheduler.ItemDAG})
	}
	return items
}

// Bulky implements repair.Jobs.
func (p *Policy) Bulky() ([]protocol.CID, error) {
	return p.jobsExcept(func(r *catalog.Row) bool { return r.IsSelfContained })
}

// jobsExcept returns the sorted IDs of this node's jobs, without those that have a current row which passes a test.
func (p *Policy) jobsExcept(isLeftOut func(*catalog.Row) bool) (jobs []protocol.CID, err error) {
	err = p.EachJob(func(job protocol.CID, r *catalog.Row) {
		if r == nil || !isLeftOut(r) {
			jobs = append(jobs, job)
		}
	})
	slices.Sort(jobs)
	return jobs, err
}
