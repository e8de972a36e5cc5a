package repair

import (
	"context"
	"maps"
	"slices"

	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/protocol"
)

// A node also keeps data for jobs whose ledgers do not list it or are elsewhere, such as checkpoints and inputs. The
// nodes that take over such data must learn the job, or the job's removal would not erase their copies.

// attribute divides a placement of leased roots by the jobs that have leased them.
func (d *drain) attribute(batch replica.Placement) (parts []replica.Placement) {
	if !d.isOfNoLedger(batch) {
		return []replica.Placement{batch}
	}
	indexes := map[protocol.CID][]int{} // by job, which is "" for all other roots
	for i, root := range batch.Roots {
		jobs := d.leasedFor[root]
		if len(jobs) == 0 || d.pinned[root] > 0 {
			jobs = []protocol.CID{""}
		}
		for _, job := range jobs {
			indexes[job] = append(indexes[job], i)
		}
	}

	for _, job := range slices.Sorted(maps.Keys(indexes)) {
		part := subset(batch, indexes[job]...)
		part.For = job
		parts = append(parts, part)
	}
	return parts
}

// isOfNoLedger reports whether a placement has whole content that no ledger on this node lists.
func (d *drain) isOfNoLedger(batch replica.Placement) bool {
	_, isBucket := d.Loop.buckets[batch.Key]
	return isBucket && len(batch.Leases) == 0
}

// excuseRemoved returns the failed roots of an attributed placement, by index, unless its job has been removed.
func (d *drain) excuseRemoved(ctx context.Context, batch replica.Placement, failed []int) (remaining []int) {
	if !d.Loop.cfg.Jobs.CatchUp(ctx, batch.For) {
		return failed
	}
	for _, i := range failed {
		d.recordHeld(batch.Roots[i], batch.Copies) // it needs no copy
	}
	return nil
}
