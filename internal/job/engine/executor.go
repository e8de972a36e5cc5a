package engine

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/sync/semaphore"

	"github.com/meshnode/meshnode/internal/data/replica"
	"github.com/meshnode/meshnode/internal/exec/task"
	"github.com/meshnode/meshnode/internal/job/ledger"
	"github.com/meshnode/meshnode/internal/job/livelog"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

const (
	// maxUnreported bounds the spans whose receipts are waiting to be signed.
	maxUnreported = 256
	// tailLines is how many lines of a failed task's log users see.
	tailLines = 20
)

// executor runs tasks outside the loop, and signs and reports their results.
type executor struct {
	*deps
	loop       *loop // only for post
	logs       livelog.Buffers
	outputs    livelog.Outputs
	finished   chan []outcome
	prefetches *semaphore.Weighted
}

func newExecutor(l *loop) *executor {
	return &executor{deps: l.deps, loop: l, finished: make(chan []outcome, maxUnreported), prefetches: semaphore.NewWeighted(maxPrefetches)}
}

// outcome is a finished run of a task.
type outcome struct {
	receipt  protocol.Receipt
	manifest *protocol.Manifest
	last     bool // no other task is running, so there is no reason to wait for a fuller batch

	// If either of these is set, the receipt identifies the run but has no result.
	canceled bool
	failure  *protocol.Failure

	// uncommitted means that the job still depends on its submitter, so a copy of the result would
	// delay the job without making it safe.
	uncommitted bool

	peak int64 // the memory that the run used, or needed

	memoKey *protocol.EntryName // under which to memoize the result, or nil
	holders []peer.ID           // of a reused result that is not on this node

	unguard func() // ends the protection of the result and the log; may be nil
}

// guard protects a run's result and log until the ledger has its receipt. A receipt that carries the
// result needs no block.
func (x *executor) guard(o *outcome) {
	if r := &o.receipt; r.Block == nil || r.Log.Defined() {
		o.unguard = x.Store.Guard([]protocol.CID{r.Result, r.Log})
	}
}

// release must be called once an outcome has been published or dropped.
func (o *outcome) release() {
	if o.unguard != nil {
		o.unguard()
	}
}

// prefetch fetches the inputs of queued tasks in the background, unless too many prefetches are
// running. A task fetches whatever it still lacks.
func (x *executor) prefetch(m *protocol.Manifest, e scheduler.Fetch) {
	if !x.prefetches.TryAcquire(1) {
		return
	}
	x.Group.Run(func(ctx context.Context) {
		defer x.prefetches.Release(1)
		ctx, cancel := context.WithTimeout(ctx, prefetchWait)
		defer cancel()
		x.Runner.Prefetch(ctx, m, e.Tasks)
	})
}

// run runs one task, or reuses a memoized result.
func (x *executor) run(ctx context.Context, w task.Work) outcome {
	inputs := make([]protocol.CID, len(w.Inputs))
	for i, in := range w.Inputs {
		inputs[i] = in.CID
	}
	o := outcome{manifest: w.Manifest, receipt: protocol.Receipt{Job: w.Job, Task: w.Task, Inputs: protocol.InputsDigest(w.Task.Index, inputs), Worker: x.id}}
	if ctx.Err() != nil {
		return o
	}
	defer x.Store.Guard(inputs)()
	began := time.Now()
	recipes := x.recipes(ctx, w)
	for _, recipe := range recipes {
		if memo, ok := x.lookUpMemo(ctx, protocol.MemoName(recipe)); ok {
			o.holders, o.receipt.Took = memo.holders, time.Since(began)
			o.setResult(memo.Output, memo.log)
			x.guard(&o)
			return o
		}
	}
	began = time.Now()
	// Nothing else refers to the output before the run ends, which may be many collections away.
	store, live := x.newOutputStore(&o, began), x.logs.Begin(w.Job, w.Task)
	defer store.Release()
	w.Store, w.LiveLog, w.Lasting = store, live, x.Group.Context()
	endScript := x.prepareScript(&w)
	defer func() { endScript(o.receipt.Result.Defined()) }()
	store.note = w.Note
	out, err := x.Runner.Run(ctx, w)
	if err == nil && x.Lies > 0 && rand.Float64() < x.Lies {
		out.Block = fmt.Appendf(nil, "a lie of %s about task %s\n", x.Cluster.Name(), w.Task)
		out.Size = int64(len(out.Block))
		out.Result, err = x.Store.Add(ctx, protocol.CodecRaw, out.Block)
	}
	o.receipt.Took, o.memoKey = time.Since(began), memoKey(recipes, out)
	switch {
	case ctx.Err() != nil:
		err = nil // a canceled run has not failed
		if o.receipt.Log = x.storeLog(out.Log); w.Manifest.Policy.Script {
			fmt.Fprintln(live, "meshnode: the node ended this run, because it is paused or stopping, or because the job no longer needs the run")
		}
	case err != nil:
		o.failure = x.failure(&o.receipt, err)
		o.peak = o.failure.Memory
	default:
		o.peak = out.PeakMemory
		o.setResult(out, x.storeLog(out.Log))
		x.guard(&o)
		x.persist(ctx, &o)
	}
	x.logs.End(live, err)
	return o
}

func (o *outcome) setResult(out task.Output, log protocol.CID) {
	r := &o.receipt
	r.Result, r.Size, r.Block, r.Counters, r.Log = out.Result, out.Size, out.Block, out.Counters, log
	// Without a shuffle the count says little, and it would make tiny receipts a third larger.
	if !slices.ContainsFunc(o.manifest.Stages, func(s protocol.Stage) bool { return s.Partitions > 0 }) {
		out.Read = 0
	}
	r.AddOutcome(out.Outcome)
}

// storeLog stores a task's log as a file, or only its last lines if the store is too full. It returns
// the zero CID if the log is empty or even those do not fit: losing a log must not fail the task.
func (x *executor) storeLog(log []byte) protocol.CID {
	if len(log) == 0 || x.Group.Err() != nil {
		return ""
	}
	c, _, err := storage.Write(x.Group.Context(), x.Store, bytes.NewReader(log))
	if last := tail(log); errors.Is(err, storage.ErrFull) && len(last) < len(log) {
		cut := fmt.Appendf(nil, "meshnode: the first %d bytes of this log were left out, because the store of node %s is full\n%s",
			len(log)-len(last), x.Cluster.Name(), last)
		c, _, err = storage.Write(x.Group.Context(), x.Store, bytes.NewReader(cut))
	}
	if err != nil {
		x.Logger.Warn("failed to store a task's log", "error", err)
		return ""
	}
	return c
}

// failure describes the failed run that r identifies.
func (x *executor) failure(r *protocol.Receipt, err error) *protocol.Failure {
	var f *task.Failed
	if !errors.As(err, &f) {
		f = &task.Failed{Kind: protocol.FailHost, Text: err.Error()}
	}
	run := &protocol.Failure{
		Task: r.Task, Inputs: r.Inputs, Kind: f.Kind, Code: f.Code, Lost: f.Lost, Memory: f.Memory, Item: f.Item,
		Text: protocol.Cut(f.Text, protocol.MaxText/2), Tail: tail(f.Log), Log: x.storeLog(f.Log), Cause: f.Cause(),
	}
	if run.Kind == protocol.FailHost && errors.Is(err, storage.ErrFull) {
		run.Code = protocol.NoRoom
	}
	return run
}

// tail returns the last lines of a log, within protocol.MaxTail.
func tail(log []byte) []byte {
	log = log[max(0, len(log)-protocol.MaxTail):]
	lines := 0
	for i := len(log) - 2; i >= 0; i-- {
		if log[i] == '\n' {
			if lines++; lines == tailLines {
				return log[i+1:]
			}
		}
	}
	return log
}

// enqueue passes results to report. It does not block, because report may be waiting for the loop.
func (x *executor) enqueue(results []outcome) {
	x.Group.Run(func(ctx context.Context) {
		select {
		case x.finished <- results:
		case <-ctx.Done():
		}
	})
}

// report reports results in batches until ctx is canceled.
func (x *executor) report(ctx context.Context) {
	var batch []outcome
	var deadline <-chan time.Time // of the oldest result in the batch
	for {
		flush := true
		select {
		case more := <-x.finished:
			batch, flush = append(batch, more...), more[len(more)-1].last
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
// after it has been copied to other nodes.
func (x *executor) reportBatch(ctx context.Context, batch []outcome) {
	var inlined []storage.Block
	for _, o := range batch {
		if o.receipt.Block != nil {
			inlined = append(inlined, storage.Block{CID: o.receipt.Result, Data: o.receipt.Block})
		}
	}
	if err := x.Store.PutBlocks(ctx, inlined); err != nil {
		batch = slices.DeleteFunc(slices.Clone(batch), func(o outcome) bool {
			if o.receipt.Block != nil {
				x.Group.Go(func() { x.reportLate(ctx, o) })
			}
			return o.receipt.Block != nil
		})
	}
	byJob := map[protocol.CID][]outcome{}
	for _, o := range batch {
		// A concatenation is cheap to recompute, and is copied during the settlement. Copying it now
		// would bring along its parts without their receipts.
		if o.receipt.Block != nil && !o.receipt.Log.Defined() || o.manifest.Stages[o.receipt.Task.Stage].Kind == protocol.ConcatStage {
			byJob[o.receipt.Job] = append(byJob[o.receipt.Job], o)
			continue
		}
		x.Group.Go(func() { x.publish(ctx, []outcome{o}, true) })
	}
	for _, results := range byJob {
		if results[0].manifest.Policy.Memo {
			x.Group.Go(func() { x.publish(ctx, results, false) })
		} else {
			x.publish(ctx, results, false)
		}
	}
}

// publish memoizes and signs results of one job, optionally copies them, and passes their receipts
// to the loop.
func (x *executor) publish(ctx context.Context, results []outcome, replicate bool) {
	job := results[0].receipt.Job
	if results[0].manifest.Policy.Memo {
		x.memoize(ctx, results)
	}
	bodies := make([]protocol.Receipt, len(results))
	for i, o := range results {
		bodies[i] = o.receipt
	}
	release := func() {
		for i := range results {
			results[i].release()
		}
	}
	signed, err := protocol.SignReceipts(bodies, x.Cluster.Key())
	if err != nil {
		release()
		x.Logger.Error("failed to sign receipts", "job", job, "error", err)
		return
	}
	receipts := make([]ledger.Receipt, len(results))
	for i := range results {
		receipts[i] = ledger.Receipt{Signed: signed[i], Body: &bodies[i]}
		if replicate {
			x.replicate(ctx, results[i], signed[i])
		}
	}
	x.loop.post(ctx, func(now time.Time) {
		x.loop.publishReceipts(now, job, receipts)
		release()
	})
}

// replicate copies a result and its log to the nodes that scheduler.CopiesOf selects. It is best
// effort, because a lost result can be recomputed.
func (x *executor) replicate(ctx context.Context, o outcome, receipt protocol.SignedReceipt) {
	r, m := &o.receipt, o.manifest
	q := &protocol.Hold{Roots: []protocol.CID{r.Result}, Sources: []peer.ID{x.id}, Job: r.Job, Receipts: []protocol.SignedReceipt{receipt}}
	q.Class = protocol.SpaceStandby
	if r.Log.Defined() {
		q.Roots = append(q.Roots, r.Log)
	}
	plan := scheduler.CopiesOf(r.Job, m, r.Task, r.Size, r.Took)
	targets, copies := plan.Targets(x.id, x.Cluster.StoringIn(x.Cluster.Home(m))), plan.Count
	if o.uncommitted {
		copies = 0
	}
	if len(o.holders) > 0 { // a reused result stays where it is, and this node has no copy to count
		targets = append(slices.Clone(o.holders), slices.DeleteFunc(targets, func(id peer.ID) bool { return slices.Contains(o.holders, id) })...)
		q.Sources = append(q.Sources, o.holders[:min(len(o.holders), protocol.MaxCopies)]...)
		copies++
	}
	if copies == 0 && m.Copies > 1 && r.Log.Defined() { // a rerun would not reproduce the log
		copies, q.Roots, q.Receipts = 1, []protocol.CID{r.Log}, nil
	}
	if copies > 0 {
		x.Replicas.Offer(ctx, targets, copies, q)
	}
}

// Inputs gives tasks access to their inputs. It reads from this node, then from the holders that
// the award names, then from any node. It implements task.Inputs.
type Inputs struct {
	Replicas *replica.Service
	Logger   *slog.Logger
}

// Getter implements task.Inputs.
func (t Inputs) Getter(in []protocol.Input) storage.Getter {
	return t.Replicas.Getter(namedHolders(in)...)
}

// Streamer implements task.Inputs.
func (t Inputs) Streamer(in []protocol.Input) storage.Getter {
	return t.Replicas.Streamer(namedHolders(in)...)
}

// Prefetch implements task.Inputs.
func (t Inputs) Prefetch(ctx context.Context, blocks []protocol.CID, in []protocol.Input) {
	if err := t.Replicas.FetchBlocks(storage.WithClass(ctx, protocol.SpaceCache), blocks, namedHolders(in)...); err != nil {
		t.Logger.Debug("failed to prefetch blocks", "error", err)
	}
}

// Range implements task.Inputs.
func (t Inputs) Range(ctx context.Context, file protocol.CID, offset, length int64, sum protocol.Sum, in protocol.Input, w io.WriterAt) error {
	return t.Replicas.FetchRange(ctx, file, offset, length, sum, in.Holders, w)
}

func namedHolders(inputs []protocol.Input) []peer.ID {
	var ids []peer.ID
	for _, in := range inputs {
		for _, id := range in.Holders {
			if len(ids) < protocol.MaxCopies && !slices.Contains(ids, id) {
				ids = append(ids, id)
			}
		}
	}
	return ids
}
