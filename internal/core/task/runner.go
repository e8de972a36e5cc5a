package task

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/stream"
	"github.com/meshnode/meshnode/internal/core/task/crash"
	"github.com/meshnode/meshnode/internal/core/task/gofunc"
	"github.com/meshnode/meshnode/internal/core/task/handover"
	"github.com/meshnode/meshnode/internal/core/task/image"
	"github.com/meshnode/meshnode/internal/core/task/ops"
	"github.com/meshnode/meshnode/internal/core/task/program"
	"github.com/meshnode/meshnode/internal/core/task/scope"
	"github.com/meshnode/meshnode/internal/core/task/secret"
	"github.com/meshnode/meshnode/internal/core/task/shuffle"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// Config configures a Runner.
type Config struct {
	Node    peer.ID
	Store   storage.Putter  // stores results
	Inputs  Inputs          // reads inputs and the results of other tasks
	Funcs   map[string]Func // in-process functions, by their name in manifests
	Dir     string          // for scratch files
	Keyring *secret.Keyring // decrypts the secrets of jobs; if nil, tasks with secrets fail
	// SortMemory is how many bytes a task may sort or merge before it spills to disk. Zero means
	// shuffle.DefaultMemory.
	SortMemory int64
	// Crashes, if not nil, records the work in the node's own process.
	Crashes *crash.Watch
}

// Func is a program that runs in the node's process.
type Func = api.Func

// Inputs fetches the data that tasks read. It must be safe for concurrent use.
type Inputs interface {
	// Getter returns a getter that tries the local store, then the holders named by in, and then
	// any other node. It stores the blocks that it fetches.
	Getter(in []protocol.Input) storage.Getter
	// Streamer is like Getter but stores nothing.
	Streamer(in []protocol.Input) storage.Getter
	// Range writes exactly the given range of a file to the start of w, and fails unless the bytes
	// hash to sum. It searches the same nodes as Getter.
	Range(ctx context.Context, file protocol.CID, offset, length int64, sum protocol.Sum, in protocol.Input, w io.WriterAt) error
	// Prefetch fetches blocks that are about to be read. It ignores errors, which the later read
	// reports.
	Prefetch(ctx context.Context, blocks []protocol.CID, in []protocol.Input)
}

// Work is a task to run.
type Work struct {
	Job      protocol.CID
	Manifest *protocol.Manifest // must already be validated
	Task     protocol.Key
	Inputs   []protocol.Input // the results that the task reads, in task order
	Grant    Grant
	// Run distinguishes a run of a script from the task's other runs on any node. Its attempts share it.
	Run uint64
	// Failed and MayMove are as in protocol.Turn.
	Failed  int
	MayMove bool
	// GivenUp, if set, is why the task fails without running its program.
	GivenUp string
	// LiveLog, if not nil, receives the programs' standard error as it is written. Its Write method
	// must not fail.
	LiveLog io.Writer
	// LiveOutput is like LiveLog for the live output of a script; see package shellcmd.
	LiveOutput io.Writer
	// Observer, if not nil, follows the task's preparation.
	Observer Observer
	// Store, if not nil, stores the task's result instead of Config.Store.
	Store storage.Putter
	// Scratch, if not nil, keeps the job's shuffles on this node.
	Scratch *storage.Scratch
	// Lasting, if not nil, outlives the context of Run. Until it is done, a canceled command has its grace
	// period, and a script's checkpoint is saved.
	Lasting context.Context
	// Yield, if not nil, is called when the task's command gives up its slots.
	Yield func(protocol.Key)
	// Lend, if not nil, is called when the task's function begins and ends to wait for subtasks.
	Lend func(k protocol.Key, waits bool)
	// BackOff, if not nil, is called when the task begins and ends a long wait for its next attempt.
	BackOff func(k protocol.Key, waits bool)
	// Handover, if not nil, lets the script outlast a restart of the node.
	Handover *handover.Run
}

// Output is the outcome of a successful task.
type Output struct {
	protocol.Outcome // its Read is always set

	Result protocol.CID
	Size   int64 // size of the content of Result
	// Block is the content of Result if that is a single block of at most protocol.MaxInline bytes
	// without links, and nil otherwise. The block may not be in the store yet, so that the caller
	// can store the results of many small tasks in one batch.
	Block        []byte
	Log          []byte // the programs' logs, in order
	Took         time.Duration
	PeakMemory   int64 // the most that one of its subprocesses used, in bytes
	FailedStatus int   // see Summary
	// Counters holds the programs' counters, sorted.
	Counters []protocol.Counter
	// Personal means that a confined command may have used something that its submitter can write, so other
	// submitters must not reuse the result.
	Personal bool
	// InputWait is the time spent waiting for input, from this node or from others.
	InputWait time.Duration
}

// Runner runs tasks. Its exported fields may be changed only before it runs any.
type Runner struct {
	// Launchers has an entry for each kind of program that the node can run.
	Launchers map[protocol.ProgramKind]Launcher
	// Parquet may be nil. The node then declines the jobs that read Parquet files.
	Parquet ops.ParquetReader

	cfg       Config
	scratch   string
	splits    *storage.Splits
	abandoned gofunc.Caller
	tallies   map[string]*scope.Tally // by function; the map does not change
}

// NewRunner returns a Runner of Go functions and built-in operations. It starts no goroutine and does not access
// the disk.
func NewRunner(cfg Config) *Runner {
	cfg.SortMemory = cmp.Or(cfg.SortMemory, shuffle.DefaultMemory)
	tallies := map[string]*scope.Tally{}
	for name := range cfg.Funcs {
		tallies[name] = &scope.Tally{}
	}
	return &Runner{
		Launchers: map[protocol.ProgramKind]Launcher{protocol.Func: launchFunc, protocol.Builtin: launchOperation},
		cfg:       cfg,
		scratch:   filepath.Join(cfg.Dir, "scratch"),
		splits:    storage.NewSplits(),
		tallies:   tallies,
	}
}

// Tally returns the counts of a registered function, or nil.
func (r *Runner) Tally(name string) *scope.Tally { return r.tallies[name] }

// Scratch returns the directory for the temporary files of tasks.
func (r *Runner) Scratch() string { return r.scratch }

// AbandonedFuncs returns the names of abandoned functions: those that ignored their context and are still
// running after their task ended.
func (r *Runner) AbandonedFuncs() []string { return r.abandoned.Abandoned() }

// Abandoned returns the tracker of the functions that ignore their context.
func (r *Runner) Abandoned() *gofunc.Caller { return &r.abandoned }

// Crashes returns Config.Crashes.
func (r *Runner) Crashes() *crash.Watch { return r.cfg.Crashes }

// Run runs a task to completion. The error is a *Failed, or wraps the error of ctx. In that case,
// the output has only the log, and the report of a script that was canceled with ErrDropped or handover.ErrKept.
func (r *Runner) Run(ctx context.Context, w Work) (Output, error) {
	begin := time.Now()
	if !hasTask(w.Manifest, w.Task) {
		return Output{}, &Failed{Kind: protocol.FailHost, Text: fmt.Sprintf("the job has no task %s", w.Task)}
	}
	if w.LiveLog != nil && image.HasOtherContent(w.Manifest) {
		w.LiveLog = &unavailableFilter{to: w.LiveLog}
	}
	a := r.assign(w)
	get := &Tracker{Getter: r.cfg.Inputs.Getter(w.Inputs)}
	t := &running{
		assignment: a,
		inputs:     &inputs{assignment: a, get: get},
		get:        get,
		put:        &inlinePutter{Putter: cmp.Or(w.Store, r.cfg.Store)},
		log:        stream.NewHeadTail(program.WithDefaults(w.Manifest.Limits).Log),
	}
	t.inherit()
	out, err := t.runAndWait(WithGPUs(ctx, w.Grant.GPUs))
	if err == nil {
		out.Outcome = protocol.Outcome{FailedItems: int(t.failedItems.Load()), Skipped: t.skipped, Read: t.inputs.bytesRead(), Output: t.output}
		if w.Manifest.Traits().Scripts && len(t.stage.Steps) > 0 { // they would make the receipts of short tasks much larger
			out.Outcome.PeakMemory = t.peak.Load()
			out.Outcome.CPUTime = time.Duration(t.cpu.Load())
		}
		out.Block = t.put.block(out.Result)
		out.PeakMemory = t.peak.Load()
		out.FailedStatus = int(t.status.Load())
		out.Personal = t.personal.Load()
		out.Log = t.log.Bytes()
		out.Took = time.Since(begin)
		out.InputWait = time.Duration(t.inputs.waited.Load())
		out.Counters = t.counters.all()
		return out, nil
	}
	if ctx.Err() != nil {
		out.Log = t.log.Bytes()
		if handover.IsKept(ctx) {
			t.handOver()
		}
		return out, fmt.Errorf("running %s: %w", t, ctx.Err())
	}
	failed := *failedIn("", err)
	failed.Input = oneLine(t.soleInput())
	failed.Reason = oneLine(t.redact(failed.Text))
	failed.Text = oneLine(fmt.Sprintf("%s: %s", t, failed.Reason))
	failed.Log = t.log.Bytes()
	failed.Item = t.blamed.Load()
	failed.Last = w.Manifest.CountsAttempts() && failed.Kind.Deterministic() && t.lastAttempt()
	failed.Permanent = failed.Kind.Deterministic() && t.isPermanent(err)
	if failed.Kind == protocol.FailHost && failed.Code == protocol.Unavailable {
		failed.Log = withoutUnavailable(failed.Log)
	}
	return Output{}, &failed
}

func hasTask(m *protocol.Manifest, k protocol.Key) bool {
	if k.Stage < 0 || k.Stage >= len(m.Stages) {
		return false
	}
	return k.Index >= 0 && k.Index < m.Stages[k.Stage].Tasks
}

// Prefetch fetches the data that the given tasks read first: their splits and the small files in
// them, or the first blocks of their input results. It ignores errors, which Run reports later.
func (r *Runner) Prefetch(ctx context.Context, m *protocol.Manifest, tasks []protocol.Awarded) {
	var blocks []protocol.CID
	var from []protocol.Input
	known := map[protocol.CID]bool{}
	note := func(c protocol.CID) {
		if !known[c] {
			known[c], blocks = true, append(blocks, c)
		}
	}
	for _, t := range tasks {
		if stage := &m.Stages[t.Task.Stage]; stage.IsSource() {
			get := r.cfg.Inputs.Getter(t.Inputs)
			if pages := r.splits.PagesAround(ctx, get, stage.Splits, m.SplitOf(t.Task)); len(pages) > 1 {
				r.cfg.Inputs.Prefetch(ctx, pages, t.Inputs)
			}
			split, err := r.splits.Find(ctx, get, stage.Splits, m.SplitOf(t.Task))
			if err != nil {
				return
			}
			for _, c := range smallFiles(split.Ranges) {
				note(c)
			}
		}
		for _, in := range t.Inputs {
			if !known[in.CID] {
				from = append(from, in)
			}
			note(in.CID)
		}
	}
	r.cfg.Inputs.Prefetch(ctx, blocks, from)
}

// running is the state of a running task: its programs, and what they have produced so far.
type running struct {
	*assignment
	inputs *inputs
	get    *Tracker // that of inputs
	put    *inlinePutter
	log    *stream.HeadTail

	secrets  secret.Contents
	peak     atomic.Int64 // see Output.PeakMemory
	cpu      atomic.Int64 // see protocol.Outcome.CPUTime
	personal atomic.Bool  // see Output.Personal
	counters counters
	tabs     tabs
	reported bool // the latest program has written the whole report of a command
	attempt  int  // from 1; see runTries
	skipped  bool // the program failed, and the task produces empty output

	output protocol.Fingerprint // see protocol.Outcome

	reason      atomic.Pointer[string]              // see Summary
	status      atomic.Int64                        // see Output.FailedStatus
	failedItems atomic.Int64                        // see protocol.Outcome
	blamed      atomic.Pointer[protocol.FailedItem] // see BlameItem
	advice      atomic.Pointer[advice]              // see Advise
}

// runAndWait runs the task, then cancels its read-ahead and waits for it.
func (t *running) runAndWait(ctx context.Context) (Output, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer t.get.End()
	defer cancel()
	return t.run(ctx)
}

// String describes the task for messages, including its input if that is a single file.
func (t *running) String() string {
	text := fmt.Sprintf("%s task %s", t.stage.Kind, t.w.Task)
	if input := t.soleInput(); input != "" {
		text += " over " + input
	}
	return text
}

// soleInput names the file that the task reads, and where it starts if it reads a part. It returns "" unless
// there is exactly one.
func (t *running) soleInput() string {
	split := &t.inputs.split
	if split.Name == "" || len(split.Ranges) == 0 {
		return ""
	}
	if part := split.Ranges[0]; part.Length < part.Size {
		return fmt.Sprintf("%s, from byte %d", split.Name, part.Offset)
	}
	return split.Name
}

func (t *running) run(ctx context.Context) (Output, error) {
	if err := cmp.Or(t.checkMounts(), t.inputs.group()); err != nil {
		return Output{}, err
	}
	if err := t.openSecrets(ctx); err != nil {
		return Output{}, err
	}
	switch t.stage.Kind {
	case protocol.MapStage, protocol.ZipStage, protocol.ReduceStage:
		return t.runTries(ctx)
	case protocol.MergeStage:
		return t.runWithTabs(ctx, t.merge)
	case protocol.ConcatStage:
		return t.concat(ctx)
	}
	return Output{}, &Failed{Kind: protocol.FailLoad, Text: fmt.Sprintf("stages of kind %q are unknown to this version", t.stage.Kind)}
}
