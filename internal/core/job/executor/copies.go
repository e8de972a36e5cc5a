package executor

import (
	"context"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

// offer asks some of the targets, in order, to store copies. The zero value asks for none.
type offer struct {
	targets []peer.ID
	copies  int
	size    int64 // of the result, if the request includes it
	request protocol.Hold
}

// planCopies returns the copies of a run's result and log that are made before its receipt is reported, and those
// that are made afterward.
func (x *Executor) planCopies(o *Outcome, receipt protocol.SignedReceipt) (before, after offer) {
	r, m := &o.Receipt, o.Manifest
	plan := scheduler.CopiesOf(r.Job, m, r.Task, r.Size, r.Took)
	all := offer{targets: x.targets(plan, m), copies: plan.Count, size: r.Size}
	all.request = protocol.Hold{
		Roots: []protocol.CID{r.Result}, Sources: []peer.ID{x.id}, Class: protocol.SpaceStandby,
		Job: r.Job, Receipts: []protocol.SignedReceipt{receipt},
	}
	if r.Log.Defined() {
		all.request.Roots = append(all.request.Roots, r.Log)
	}

	// The settlement makes up for neither a part in another region nor a log, which a rerun would not reproduce.
	borrowed := !x.Cluster.IsLocal(x.Cluster.Home(m))
	withLog := r.Log.Defined() && r.Size <= storage.ChunkSize // a second request would cost more than the result
	full := plan.Count
	if r.Task.Stage == m.DataStage() {
		full = m.Copies - 1
	}
	switch {
	case o.Uncommitted && !m.Traits().Scripts: // the result of a script is all that its job needs
		all.copies, full = 0, 0
	case borrowed || withLog:
		all.copies = full
	}

	reused := len(o.holders) > 0
	if reused { // it stays where it is, and this node has no copy to count
		others := slices.DeleteFunc(all.targets, func(id peer.ID) bool { return slices.Contains(o.holders, id) })
		all.targets = slices.Concat(o.holders, others)
		all.request.Sources = append(all.request.Sources, o.holders[:min(len(o.holders), protocol.MaxCopies)]...)
		all.copies++
	}

	isElsewhere := reused || borrowed
	copiesFirst := isElsewhere || withLog || !scheduler.Repeatable(m)
	switch {
	case copiesFirst && all.copies > 0:
		return all, offer{}
	case m.Copies == 1 || !r.Log.Defined():
		return offer{}, all
	}
	log := all
	log.size = 0
	log.copies = max(1, full)
	log.request.Roots = []protocol.CID{r.Log}
	log.request.Receipts = nil
	return log, all
}

// targets returns the nodes to ask for copies. Only the stationary ones take turns, as in the job's settlement.
func (x *Executor) targets(plan scheduler.Copies, m *protocol.Manifest) []peer.ID {
	home := x.Cluster.Home(m)
	storing, portables := x.Cluster.StoringIn(home), x.Cluster.PortableHolders(home)
	portable := slices.DeleteFunc(slices.Clone(storing), func(id peer.ID) bool { return !portables[id] })
	return slices.Concat(plan.Targets(x.id, portables.Stationary(storing)), plan.Targets(x.id, portable))
}

// makeCopies is best effort, because a lost result can be recomputed.
func (x *Executor) makeCopies(ctx context.Context, o offer) {
	if o.copies > 0 {
		x.Replicas.Offer(ctx, o.targets, o.copies, &o.request, o.size)
	}
}
