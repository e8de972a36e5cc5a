// Package executor runs the tasks that a node's worker has started. It reuses memoized results, stores
// outputs and logs, signs the receipts in batches, and copies results to other nodes.
//
// It decides nothing about which task runs: package engine does that, and receives the receipts. All
// methods of an Executor are safe for concurrent use.
package executor

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/sync/semaphore"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/internal/core/job/ledger"
	"github.com/meshnode/meshnode/internal/core/job/livelog"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/internal/core/task"
	"github.com/meshnode/meshnode/internal/core/task/crash"
	"github.com/meshnode/meshnode/internal/core/task/handover"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

const (
	// maxUnreported bounds the spans whose receipts are waiting to be signed.
	maxUnreported = 256
	// minReportedWait keeps the wait for input out of the receipts of tiny tasks.
	minReportedWait = 10 * time.Millisecond
	// TailLines is how many lines of a failed task's log users see.
	TailLines = 20
)

// Memos is the replicated store of memoized results.
type Memos interface {
	Read(ctx context.Context, name protocol.EntryName) (*protocol.Entry, error)
	Change(ctx context.Context, name protocol.EntryName, change scheduler.Change) (*protocol.Entry, error)
}

// Reporter receives what an Executor has to report. Its methods may block until ctx is canceled.
type Reporter interface {
	// ReportReceipts takes the signed receipts of one job. It calls recorded once the job's ledger
	// protects their results.
	ReportReceipts(ctx context.Context, job protocol.CID, receipts []ledger.Receipt, recorded func())
	// ReportFailure takes the failure of a run whose result could not be stored.
	ReportFailure(ctx context.Context, job protocol.CID, run *protocol.Failure)
}

// Config holds the dependencies of an Executor. Every field is required.
type Config struct {
	Cluster  *cluster.Cluster
	Store    *storage.Store
	Replicas *replica.Service
	Runner   *task.Runner
	Memos    Memos
	Reporter Reporter
	Group    *lifetime.Group
	Logger   *slog.Logger
}

// Executor runs tasks, and signs and reports their results.
//
// A result is protected from collection from its first block until the ledger has its receipt, or until
// its Outcome is released. A result is memoized before its receipt is reported.
type Executor struct {
	Config
	Logs    livelog.Buffers // of the running tasks
	Outputs livelog.Outputs // of the running scripts

	id         peer.ID
	hooks      []task.Hook
	finished   chan []Outcome
	prefetches *semaphore.Weighted
}

// New returns an Executor. It starts nothing; see Report.
func New(cfg Config) *Executor {
	return &Executor{
		Config: cfg, id: cfg.Cluster.ID(),
		finished: make(chan []Outcome, maxUnreported), prefetches: semaphore.NewWeighted(maxPrefetches),
	}
}

// Outcome is a finished run of a task. The caller either passes it to Enqueue or releases it.
type Outcome struct {
	// Receipt identifies the run. It has no result if the run failed or was canceled.
	Receipt  protocol.Receipt
	Manifest *protocol.Manifest
	Failure  *protocol.Failure // nil unless the run failed
	Peak     int64             // the memory that the run used, or needed
	// Report is the stored report of a script, even of one that was canceled with task.ErrDropped.
	Report protocol.CID

	// The caller sets these fields.
	Canceled bool
	Last     bool // no other task is running, so there is no reason to wait for a fuller batch
	// Uncommitted means that the job still depends on its submitter, so a copy of the result would
	// delay the job without making it safe.
	Uncommitted bool
	// Join is nil, or the receipt of another task that this run has finished too; see scheduler.Plan.JoinOf.
	Join *protocol.Receipt

	memoKey *protocol.EntryName // under which to memoize the result, or nil
	holders []peer.ID           // of a reused result that is not on this node
	unguard func()              // ends the protection of the result and the log; may be nil
}

// guard protects a run's result and log until the ledger has its receipt. A receipt that carries the
// result needs no block.
func (x *Executor) guard(o *Outcome) {
	if r := &o.Receipt; r.Block == nil || r.Log.Defined() || o.Report.Defined() {
		o.unguard = x.Store.Guard([]protocol.CID{r.Result, r.Log, o.Report})
	}
}

// Release must be called once an outcome has been published or dropped.
func (o *Outcome) Release() {
	if o.unguard != nil {
		o.unguard()
	}
}

// Bounds of prefetching the inputs of queued tasks.
const (
	maxPrefetches = 8
	prefetchWait  = time.Minute
)

// Prefetch fetches the inputs of queued tasks in the background, unless too many prefetches are
// running. A task fetches whatever it still lacks.
func (x *Executor) Prefetch(m *protocol.Manifest, e scheduler.Fetch) {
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

// Run runs one task, or reuses a memoized result.
func (x *Executor) Run(ctx context.Context, w task.Work) Outcome {
	inputs := make([]protocol.CID, len(w.Inputs))
	for i, in := range w.Inputs {
		inputs[i] = in.CID
	}
	o := Outcome{Manifest: w.Manifest, Receipt: protocol.Receipt{Job: w.Job, Task: w.Task, Inputs: protocol.InputsDigest(w.Task.Index, inputs), Worker: x.id}}
	if w.Handover != nil {
		var release func()
		ctx, release = w.Handover.Context(ctx)
		defer release()
		defer w.Handover.Settle()
	}
	if ctx.Err() != nil {
		return o
	}
	defer x.Store.Guard(inputs)()
	began := time.Now()
	recipes := x.recipes(ctx, w)
	for _, recipe := range recipes {
		if memo, ok := x.lookUpMemo(ctx, protocol.MemoName(recipe)); ok {
			o.holders = memo.holders
			o.Receipt.Took = time.Since(began)
			o.setResult(memo.Output, memo.log)
			x.guard(&o)
			return o
		}
	}
	live := x.openStreams(&w)
	defer func() { x.closeOutput(live, o.Receipt.Result.Defined()) }()
	began = live.began
	// Nothing else refers to the output before the run ends, which may be many collections away.
	store := x.NewOutputStore(&o, began)
	defer store.Release()
	w.Store = store
	w.Lasting = x.Group.Context()
	store.Note = w.Note
	store.Canceled = ctx.Done()
	if stage := &w.Manifest.Stages[w.Task.Stage]; stage.InProcess() {
		isFunc := slices.ContainsFunc(stage.Steps, func(p protocol.Program) bool { return p.Kind == protocol.Func })
		defer x.Runner.Crashes().Begin(crash.Run{Node: x.id, Job: w.Job, Task: w.Task, Inputs: o.Receipt.Inputs, IsFunc: isFunc})()
	}
	out, err := x.run(ctx, w)
	o.Receipt.Took = time.Since(began)
	o.memoKey = memoKey(recipes, out)
	if w.Manifest.Traits().Scripts {
		o.Report = x.storeReport(store, out)
	}
	if handover.IsKept(ctx) {
		x.handOver(&w, live, o.Report)
		return o
	}
	switch exit := replicaExit(ctx, w.Manifest, out, err); {
	case exit != nil:
		err = exit
		o.Failure = x.Failure(&o, err)
		o.unguard = x.Store.Guard([]protocol.CID{o.Failure.Log})
	case ctx.Err() != nil:
		err = nil // a canceled run has not failed
		o.Receipt.Log = x.StoreLog(out.Log)
		if w.Manifest.Traits().Scripts {
			fmt.Fprintln(live.log, "meshnode: the node ended this run, because it is paused or stopping, or because the job no longer needs the run")
		}
		x.guard(&o)
	case err != nil:
		o.Failure = x.Failure(&o, err)
		o.Peak = o.Failure.Memory
	default:
		o.Peak = out.PeakMemory
		o.setResult(out, x.StoreLog(out.Log))
		x.guard(&o)
		x.persist(ctx, &o)
	}
	x.Logs.End(live.log, err)
	return o
}

// run runs a task on this node.
func (x *Executor) run(ctx context.Context, w task.Work) (task.Output, error) {
	ctx = SpareSubmitter(ctx, &w)
	if w.GivenUp != "" && !w.Manifest.CallsEachItem() {
		return task.Output{}, &task.Failed{Kind: protocol.FailTrap, Text: w.GivenUp, Last: true}
	}
	return x.through(ctx, w, x.hooks)
}

// AddHook makes a hook surround each run, inside the hooks that were added before. It must precede the first run.
func (x *Executor) AddHook(h task.Hook) { x.hooks = append(x.hooks, h) }

// through runs a task inside some hooks.
func (x *Executor) through(ctx context.Context, w task.Work, hooks []task.Hook) (task.Output, error) {
	if len(hooks) == 0 {
		return x.Runner.Run(ctx, w)
	}
	return hooks[0](ctx, w, func(ctx context.Context, w task.Work) (task.Output, error) { return x.through(ctx, w, hooks[1:]) })
}

// storeReport makes sure that a script's report is in the store, where it is needed if the run is canceled
// before it has a receipt. It returns the zero CID if the run has no report, or the store is full.
func (x *Executor) storeReport(store *OutputStore, out task.Output) protocol.CID {
	if out.Block != nil && store.hold.Put(x.Group.Context(), out.Result, out.Block) != nil {
		return ""
	}
	return out.Result
}

// persistAfter is the age from which a job's costly shuffles are stored. A younger job loses little
// if this node restarts.
const persistAfter = 10 * time.Second

// persist stores a shuffle that is worth a second copy, so that it also survives a restart.
func (x *Executor) persist(ctx context.Context, o *Outcome) {
	r, m := &o.Receipt, o.Manifest
	stage, age := &m.Stages[r.Task.Stage], x.Cluster.Clock.Now().Sub(m.Created)
	if stage.Partitions == 0 || age < persistAfter || !scheduler.WorthSpareCopy(stage, r.Size, r.Took) {
		return
	}
	if space := x.Store.Space(); space.Free-r.Size < space.Capacity/2 { // no other node could make the job shed it
		return
	}
	if err := x.Replicas.FetchCopy(ctx, protocol.SpaceCache, r.Result); err != nil { // it finds every block on this node
		x.Logger.Debug("failed to store a shuffle", "job", r.Job, "task", r.Task, "error", err)
	}
}

func (o *Outcome) setResult(out task.Output, log protocol.CID) {
	r := &o.Receipt
	r.Result, r.Size, r.Block, r.Counters, r.Log = out.Result, out.Size, out.Block, out.Counters, log
	// Without a shuffle the count says little, and it would make tiny receipts a third larger.
	if !slices.ContainsFunc(o.Manifest.Stages, func(s protocol.Stage) bool { return s.Partitions > 0 }) {
		out.Read = 0
	}
	if out.InputWait >= minReportedWait {
		out.Fetching = out.InputWait
	}
	r.AddOutcome(out.Outcome)
}

// StoreLog stores a task's log as a file, or only its last lines if the store is too full. It returns
// the zero CID if the log is empty or even those do not fit: losing a log must not fail the task.
func (x *Executor) StoreLog(log []byte) protocol.CID {
	if len(log) == 0 || x.Group.Err() != nil {
		return ""
	}
	c, _, err := storage.Write(x.Group.Context(), x.Store, bytes.NewReader(log))
	if last := LogTail(log); errors.Is(err, storage.ErrFull) && len(last) < len(log) {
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

// Failure describes the failed run that o identifies.
func (x *Executor) Failure(o *Outcome, err error) *protocol.Failure {
	r := &o.Receipt
	var f *task.Failed
	if !errors.As(err, &f) {
		f = &task.Failed{Kind: protocol.FailHost, Text: err.Error()}
	}
	run := &protocol.Failure{
		Task: r.Task, Inputs: r.Inputs, Kind: f.Kind, Code: f.Code, Lost: f.Lost, Memory: f.Memory, Item: f.Item,
		Text: protocol.Cut(f.Text, protocol.MaxText/2), Tail: LogTail(f.Log), Cause: f.Cause(),
		Input: f.Input, Reason: f.Reason, Last: f.Last, Permanent: f.Permanent, Rank: f.Rank, Why: f.Why,
	}
	if tailSuffices := o.Manifest.Func() != "" && len(run.Tail) == len(f.Log); !tailSuffices { // a call then stays out of repair
		run.Log = x.StoreLog(f.Log)
	}
	if f.Delay > 0 {
		run.NotBefore = x.Cluster.Clock.Now().Add(f.Delay)
	}
	if run.Kind == protocol.FailHost && errors.Is(err, storage.ErrFull) {
		run.Code = protocol.NoRoom
	}
	return run
}

// LogTail returns the last lines of a log, within protocol.MaxTail.
func LogTail(log []byte) []byte {
	log = log[max(0, len(log)-protocol.MaxTail):]
	lines := 0
	for i := len(log) - 2; i >= 0; i-- {
		if log[i] == '\n' {
			if lines++; lines == TailLines {
				return log[i+1:]
			}
		}
	}
	return log
}
