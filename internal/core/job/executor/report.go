package executor

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/meshnode/meshnode/internal/core/job/ledger"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// Enqueue passes results to Report. It does not block, because Report may be waiting for the caller.
func (x *Executor) Enqueue(results []Outcome) {
	x.Group.Run(func(ctx context.Context) {
		select {
		case x.finished <- results:
		case <-ctx.Done():
		}
	})
}

// Report reports results in batches until ctx is canceled.
func (x *Executor) Report(ctx context.Context) {
	var batch []Outcome
	var deadline <-chan time.Time // of the oldest result in the batch
	for {
		flush := true
		select {
		case more := <-x.finished:
			batch, flush = append(batch, more...), more[len(more)-1].Last
		case <-deadline:
		case <-ctx.Done():
			return
		}
		for len(batch) >= protocol.MaxReceiptBatch || flush && len(batch) > 0 {
			size := min(len(batch), protocol.MaxReceiptBatch)
			x.reportBatch(ctx, batch[:size])
			batch, deadline = slices.Delete(batch, 0, size), nil
		}
		if len(batch) > 0 && deadline == nil {
			deadline = time.After(protocol.DoneFlush)
		}
	}
}

// reportBatch signs the small results of each job together. A large result is reported by itself,
// because it is also copied to other nodes.
func (x *Executor) reportBatch(ctx context.Context, batch []Outcome) {
	var inlined []storage.Block
	for _, o := range batch {
		if o.Receipt.Block != nil {
			inlined = append(inlined, storage.Block{CID: o.Receipt.Result, Data: o.Receipt.Block})
		}
	}
	if err := x.Store.PutBlocks(ctx, inlined); err != nil {
		batch = slices.DeleteFunc(slices.Clone(batch), func(o Outcome) bool {
			if o.Receipt.Block != nil {
				x.Group.Go(func() { x.reportLate(ctx, o) })
			}
			return o.Receipt.Block != nil
		})
	}
	byJob := map[protocol.CID][]Outcome{}
	for _, o := range batch {
		// A concatenation is cheap to recompute, and is copied during the settlement. Copying it now
		// would bring along its parts without their receipts.
		concatenates := o.Manifest.Stages[o.Receipt.Task.Stage].Kind == protocol.ConcatStage
		selfContained := o.Receipt.Block != nil && !o.Receipt.Log.Defined()
		if selfContained || concatenates {
			byJob[o.Receipt.Job] = append(byJob[o.Receipt.Job], o)
			continue
		}
		x.Group.Go(func() { x.publish(ctx, []Outcome{o}, true) })
	}
	for _, results := range byJob {
		if results[0].Manifest.Policy.Memo {
			x.Group.Go(func() { x.publish(ctx, results, false) })
		} else {
			x.publish(ctx, results, false)
		}
	}
}

// publish memoizes and signs results of one job, optionally copies them, and passes their receipts
// to the Reporter.
func (x *Executor) publish(ctx context.Context, results []Outcome, replicate bool) {
	job := results[0].Receipt.Job
	if results[0].Manifest.Policy.Memo {
		x.memoize(ctx, results)
	}
	bodies := make([]protocol.Receipt, len(results))
	for i, o := range results {
		bodies[i] = o.Receipt
		runsProgram := len(o.Manifest.Stages[o.Receipt.Task.Stage].Steps) > 0
		bodies[i].AddOutcome(protocol.Outcome{Portable: runsProgram && o.Manifest.Merges() && x.Cluster.Portable(x.id)})
	}
	for _, o := range results {
		if o.Join != nil && len(bodies) < protocol.MaxReceiptBatch { // otherwise it is offered
			bodies = append(bodies, *o.Join)
		}
	}
	release := func() {
		for i := range results {
			results[i].Release()
		}
	}
	signed, err := x.Cluster.Seen.SignReceipts(bodies, x.Cluster.Key())
	if err != nil {
		release()
		x.Logger.Error("failed to sign receipts", "job", job, "error", err)
		return
	}
	receipts := make([]ledger.Receipt, len(bodies))
	for i := range bodies {
		receipts[i] = ledger.Receipt{Signed: signed[i], Body: &bodies[i]}
	}
	var later []offer
	for i := range results {
		if replicate {
			before, after := x.planCopies(&results[i], signed[i])
			x.makeCopies(ctx, before)
			later = append(later, after)
		}
	}
	x.Reporter.ReportReceipts(ctx, job, receipts, release)
	for _, after := range later {
		x.makeCopies(ctx, after)
	}
}

// reportLate stores and reports an inline result that did not fit in the store with its batch.
func (x *Executor) reportLate(ctx context.Context, o Outcome) {
	store := x.NewOutputStore(&o, time.Now().Add(-o.Receipt.Took))
	defer store.Release()
	switch err := store.Put(ctx, o.Receipt.Result, o.Receipt.Block); {
	case err == nil:
		x.publish(ctx, []Outcome{o}, o.Receipt.Log.Defined())
	case ctx.Err() == nil:
		o.Release()
		run := x.Failure(&o, fmt.Errorf("storing the output: %w", err))
		x.Reporter.ReportFailure(ctx, o.Receipt.Job, run)
	}
}
