package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/internal/core/job/ledger"
	"github.com/meshnode/meshnode/internal/core/job/livelog"
	"github.com/meshnode/meshnode/internal/core/job/service"
	"github.com/meshnode/meshnode/internal/core/job/verify"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
)

// maxRunsBytes bounds one page of a job's runs.
const maxRunsBytes = protocol.MaxMessage / 2

// register registers the handlers of the RPCs that this node answers from its own state. Package
// client handles the status and list RPCs, which may concern the whole region.
func (e *Engine) register(w *rpc.Wire) {
	rpc.Handle(w, protocol.SubmitCall, func(ctx context.Context, _ peer.ID, q *protocol.Submit) (*protocol.SubmitAnswer, error) {
		copies, err := 0, replica.ErrDraining
		if !e.Cluster.Leaving() {
			err = e.checkRoom(ctx, q.Manifest)
		}
		if err == nil {
			err = e.Replicas.StoreInline(ctx, q.Sent)
		}
		if err == nil {
			copies, err = e.committer.commit(ctx, q.Manifest, q.InputCopies)
		}
		answer := &protocol.SubmitAnswer{Answerer: e.Replicas.Room(), Copies: copies, Pause: time.Duration(e.loop.pause.Load())}
		answer.AtLimit = errors.As(err, new(fullError))
		if errors.Is(err, api.ErrNoCapableNode) {
			answer.NoCapableNode = true
			answer.Unmet = &protocol.Unmet{Lacks: protocol.LacksOf(err)}
		}
		return answer, err
	})
	rpc.Handle(w, protocol.CommitCall, func(ctx context.Context, from peer.ID, q *protocol.Commit) (*protocol.PlainAnswer, error) {
		err := replica.ErrDraining
		if !e.Cluster.Leaving() {
			err = e.committer.acceptCommit(ctx, from, q)
		}
		return &protocol.PlainAnswer{Answerer: e.Replicas.Room()}, err
	})
	rpc.Handle(w, protocol.CommitSmallCall, func(ctx context.Context, from peer.ID, q *protocol.CommitSmall) (*protocol.PlainAnswer, error) {
		err := replica.ErrDraining
		if !e.Cluster.Leaving() {
			err = e.acceptSmall(ctx, from, q)
		}
		return &protocol.PlainAnswer{Answerer: e.Replicas.Room()}, err
	})
	rpc.Handle(w, protocol.HandJobsCall, e.acceptJobs)
	rpc.Handle(w, tombstonesCall, e.acceptTombstones)
	rpc.Handle(w, protocol.ProposeCall, e.answerProposal)
	rpc.Handle(w, protocol.RunsCall, e.runs)
	rpc.Handle(w, protocol.ExplainCall, e.explain)
	rpc.Handle(w, protocol.CancelCall, e.cancel)
	rpc.Handle(w, protocol.LendCall, e.lend)
	rpc.Handle(w, service.ReplicasCall, e.loop.spans.replicas.Serve)
	rpc.Handle(w, livelog.Call, e.loop.spans.executor.Logs.Serve)
	rpc.Handle(w, livelog.OutputCall, e.loop.spans.executor.Outputs.Serve)
}

// runs returns one page of a job's finished runs.
func (e *Engine) runs(ctx context.Context, _ peer.ID, q *protocol.JobRef) (*protocol.RunsAnswer, error) {
	a := &protocol.RunsAnswer{}
	e.withJob(ctx, q.Job, func(now time.Time, j *job) {
		a.Busy = e.loop.spans.isBusy(q.Job)
		if q.Live {
			a.Live = j.coordinator.LiveRuns(now)
		}
		var runs []protocol.TaskRun
		if q.New != nil {
			runs = j.plan.NewRuns(q.New.Stage, q.New.Have)
		} else {
			runs = append(j.coordinator.Exits(), j.plan.Runs()...)
		}
		size := 0
		for _, r := range runs[min(max(q.From, 0), len(runs)):] {
			if r.Item != nil {
				size += len(r.Item.Text)
			}
			if size += 256 + len(r.Tail) + len(r.Failed) + len(r.Interrupted) + len(r.Counters)*2*protocol.MaxCounterName; size > maxRunsBytes {
				break
			}
			a.Runs = append(a.Runs, r)
		}
	})
	return a, nil
}

// explain returns one page of the history of a job or task, and its current state.
func (e *Engine) explain(ctx context.Context, _ peer.ID, q *protocol.Explain) (*protocol.ExplainAnswer, error) {
	a := &protocol.ExplainAnswer{}
	e.withJob(ctx, q.Job, func(now time.Time, j *job) {
		if q.Task == nil || ledger.HasTask(j.plan.Manifest, *q.Task) {
			a.Story = j.coordinator.Story(q.Task, q.From)
			a.Now = new(j.coordinator.Now(now, q.Task))
			a.Stall = j.coordinator.Stall()
		}
	})
	return a, nil
}

// cancel records and forwards a fact that cancels, stops or removes a job, withdraws one of its tasks, or chooses
// its result.
func (e *Engine) cancel(ctx context.Context, _ peer.ID, q *protocol.Cancel) (*protocol.CancelAnswer, error) {
	return e.applyRequest(ctx, q, "")
}

// applyRequest is cancel for a caller that may know the job's submitter; see freeUnknown.
func (e *Engine) applyRequest(ctx context.Context, q *protocol.Cancel, submitter peer.ID) (*protocol.CancelAnswer, error) {
	if e.catalog.Summary(q.Job).Erased() {
		return &protocol.CancelAnswer{Known: true}, e.freeRemoved(q.Job)
	}
	b, err := e.verify.Open(ctx, &protocol.Done{Job: q.Job, Facts: []protocol.Signed{q.Fact}})
	if err != nil {
		return &protocol.CancelAnswer{}, err
	}
	fact := b.Facts[0].Body
	known := e.withJob(ctx, q.Job, func(now time.Time, j *job) {
		if !verify.ByUser(fact) || !e.verify.MayCancel(fact.By, j.plan.Manifest) {
			err = errMayNotCancel
			return
		}
		e.loop.add(now, j, b)
		e.loop.forward(now, j, b)
		// A full disk refuses the record of a removal until the removal has freed some space.
		durable := fact.Run != nil && len(j.unwritten) == 0 || e.loop.writer.durable(j, fact.Kind)
		if !durable && fact.Kind != protocol.Removed {
			err = errNotWritten("the request", q.Job)
		}
	})
	if !known {
		err = e.Group.Err()
	}
	switch {
	case err != nil:
	case fact.Kind == protocol.Removed && known:
		err = e.freeRemoved(q.Job)
	case fact.Kind == protocol.Removed:
		err = e.freeUnknown(ctx, fact, submitter)
	case fact.Kind == protocol.Resolved:
		_ = e.adoptChoice(ctx, q.Job) // followChoice tries again
	}
	return &protocol.CancelAnswer{Known: known}, err
}

// CheckReceipts implements replica.Ledgers. It refuses the receipts of an expired job, and all data
// of a removed one.
func (e *Engine) CheckReceipts(ctx context.Context, from peer.ID, q *protocol.Hold) (store func() error, err error) {
	if job := cmp.Or(q.Job, q.For); e.Summary(ctx, job).Removed() {
		return nil, fmt.Errorf("job %s was removed", job)
	}
	if len(q.Receipts) == 0 {
		return func() error { return nil }, nil
	}
	if err := e.ensureJob(ctx, q.Job, from); errors.Is(err, errExpired) {
		return nil, err
	}
	b, err := e.verify.OpenAll(ctx, from, &protocol.Done{Job: q.Job, Receipts: q.Receipts})
	if err != nil {
		return nil, err
	}
	if m := e.manifest(q.Job); m != nil {
		b.Receipts = slices.DeleteFunc(b.Receipts, func(r ledger.Receipt) bool { return !e.verify.HasTask(m, r.Body.Task) })
	}
	return func() error { return e.storeReceipts(ctx, q.Job, b) }, nil
}

// storeReceipts writes the receipts of copies to disk, even if the job could not be loaded (rule R2).
func (e *Engine) storeReceipts(ctx context.Context, id protocol.CID, b ledger.Batch) error {
	e.withJob(ctx, id, func(now time.Time, j *job) {
		if j.ended { // the source may be draining, so this copy may be the only one
			e.loop.trackEnded(j, 0, time.Time{})
		}
		e.loop.add(now, j, b)
	})
	results := make([]protocol.CID, len(b.Receipts))
	for i, r := range b.Receipts {
		results[i] = r.Body.Result
	}
	vouched := e.Vouched(ctx, id, results)
	rest := slices.DeleteFunc(slices.Clone(b.Receipts), func(r ledger.Receipt) bool { _, ok := vouched[r.Body.Result]; return ok })
	if len(rest) > 0 && !e.Ledgers.Write(id, ledger.ReceiptRecords(id, rest)...) {
		return errNotWritten("a receipt", id)
	}
	return nil
}

// Vouched implements replica.Ledgers. It reads the disk only if the ledger in memory is missing, is
// ahead of the disk, or has dropped receipts.
func (e *Engine) Vouched(ctx context.Context, id protocol.CID, results []protocol.CID) (vouched map[protocol.CID]bool) {
	if e.manifest(id) != nil {
		e.loop.Do(ctx, func(time.Time) {
			if j := e.loop.jobs[id]; j != nil && len(j.unwritten) == 0 && !j.plan.Ledger.Overflowed() {
				vouched = j.plan.Ledger.Vouched(results)
			}
		})
	}
	if vouched == nil {
		vouched = map[protocol.CID]bool{}
		for result := range e.Ledgers.Receipts(ctx, id) {
			vouched[result] = false
		}
	}
	return vouched
}

// HasEnded implements replica.Ledgers.
func (e *Engine) HasEnded(ctx context.Context, id protocol.CID) bool {
	return e.Summary(ctx, id).IsWhole()
}
