package task

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"path/filepath"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/exec/command"
	"github.com/meshnode/meshnode/internal/exec/shellcmd"
	"github.com/meshnode/meshnode/internal/exec/subprocess"
	"github.com/meshnode/meshnode/internal/exec/tenant"
	"github.com/meshnode/meshnode/internal/exec/workspace"
	"github.com/meshnode/meshnode/protocol"
)

// ErrDropped is the cause with which to cancel a script that will not run again. It then returns its files
// as it has left them.
var ErrDropped = fmt.Errorf("the job no longer needs the task: %w", context.Canceled)

// IsDropped reports whether ctx was canceled with ErrDropped.
func IsDropped(ctx context.Context) bool { return errors.Is(context.Cause(ctx), ErrDropped) }

// stoppedReport completes the upload of a dropped script's report. Without one, the output is empty.
func (t *running) stoppedReport(ctx context.Context, up *upload) Output {
	if !t.reported || !IsDropped(ctx) {
		return Output{}
	}
	root, size, err := up.result()
	if err != nil {
		t.note("the script's files are lost: " + err.Error())
		return Output{}
	}
	return Output{Result: root, Size: size, Block: t.put.block(root)}
}

// Checkpoints stores the checkpoints of scripts; see protocol.Policy.Script.
type Checkpoints interface {
	// Restore adds the task's newest checkpoint, if it has one, to a source. The result saves later ones.
	// Both call note with messages for the user. If the checkpoint is unreachable, the error is a *Failed
	// of the kind protocol.FailInput.
	Restore(ctx context.Context, w Work, to *workspace.Source, note func(string)) (Checkpointer, error)
}

// Checkpointer saves the checkpoints of one run of a script, together with its outputs.
type Checkpointer interface {
	// Write takes the script's standard output, and never fails. It may be called at any time.
	io.Writer
	// Restored returns the standard output of the earlier runs, up to the restored checkpoint.
	Restored() *io.SectionReader
	// Root identifies the restored checkpoint. It is zero if nothing was restored.
	Root() protocol.CID
	// Watch saves the checkpoint whenever it changes, until ctx is done.
	Watch(ctx context.Context, start command.ScriptStart)
	// Finish saves the last checkpoint after Watch has returned. Terminated means that the script was alive
	// until then.
	Finish(ctx context.Context, terminated bool, exit command.ScriptExit)
	Close()
}

// Leftovers keeps the files that scripts do not return; see package leftover.
type Leftovers interface {
	// Prepare returns where a run may write them. The caller must call done after the run.
	Prepare(w Work) (to command.Leftovers, done func())
}

// runTries runs a task again while its command fails, up to Policy.Tries times in all. Each attempt
// starts in a new directory. The log covers all attempts, and the result only the last. A script that
// may move fails instead, so that its coordinator can choose the node for the next attempt.
func (t *running) runTries(ctx context.Context) (Output, error) {
	for t.attempt = t.w.Failed + 1; ; t.attempt++ {
		out, err := t.runOrSkip(ctx)
		if err != nil || t.lastAttempt() || t.failedItems.Load() == 0 {
			return out, err
		}
		t.counters.reset()
		t.failedItems.Store(0)
		t.note(fmt.Sprintf("the command failed; starting attempt %d of %d", t.attempt+1, t.w.Manifest.Policy.Tries))
		if t.w.MayMove {
			return Output{}, &Failed{Kind: protocol.FailHost, Code: protocol.TryAgain, Text: fmt.Sprintf("attempt %d has failed", t.attempt)}
		}
	}
}

func (t *running) lastAttempt() bool { return t.attempt >= t.w.Manifest.Policy.Tries }

// note adds a line from the worker to the task's log and to its live streams.
func (t *running) note(text string) {
	_, _ = io.WriteString(t.log, noteLine(text)) // never fails
	t.w.Note(text)
}

// Note adds a line from the worker to the task's live streams.
func (w *Work) Note(text string) {
	if w.LiveLog != nil {
		_, _ = io.WriteString(w.LiveLog, noteLine(text)) // neither writer fails
	}
	if w.LiveOutput != nil {
		_ = shellcmd.NewReportWriter(w.LiveOutput).Note(text)
	}
}

func noteLine(text string) string { return "meshnode: " + text + "\n" }

// runSubprocess runs a program in a subprocess, in its submitter's sandbox if the node has one. For a
// script, it adds live output and checkpoints.
func (t *running) runSubprocess(ctx context.Context, r subprocess.Run) (subprocess.Report, error) {
	m := t.w.Manifest
	owner := tenant.Of(m.Submitter, m.Require.Network)
	if m.Policy.Memo && t.r.cfg.Tenants.CanSeal() {
		needsOutside := owner.Network || m.Policy.Script || t.hasEnvironment()
		owner.Sealed = !needsOutside
	}
	_, isCommand := command.SetupOf(r.Program)
	sandboxed := isCommand && t.r.cfg.Tenants != nil
	guarded := t.r.cfg.Tenants.Guard(t.r.cfg.Subprocesses.Run, owner)
	run := func(ctx context.Context, r subprocess.Run) (subprocess.Report, error) {
		report, err := guarded(ctx, r)
		if sandboxed && (!owner.Sealed || report.UsedNode) {
			t.personal.Store(true)
		}
		return report, err
	}
	if !m.Policy.Script || !isCommand {
		return run(ctx, r)
	}
	if t.r.cfg.Checkpoints == nil {
		return subprocess.Report{}, fmt.Errorf("this node cannot store the checkpoints of job %s", t.w.Job)
	}
	return t.runScript(ctx, run, r)
}

func (t *running) runScript(ctx context.Context, run subprocess.Runner, r subprocess.Run) (none subprocess.Report, err error) {
	script := &command.Script{Dropped: func() bool { return IsDropped(ctx) }}
	if script.Saved, err = filepath.Abs(filepath.Join(t.r.scratch, "script-"+rand.Text())); err != nil {
		return none, err
	}
	defer workspace.RemoveAll(script.Saved)
	restored, err := workspace.NewSource(script.Saved)
	if err != nil {
		return none, err
	}
	saver, err := t.restore(ctx, restored)
	if err != nil {
		return none, err
	}
	defer saver.Close()
	if err := restored.Save(); err != nil {
		return none, err
	}
	if batch, ok := r.Program.(command.Batch); ok {
		if r.Out, err = t.resumeReport(saver, r.Out); err != nil {
			return none, err
		}
		if t.r.cfg.Leftovers != nil && !t.isReplica() {
			var done func()
			batch.Leftovers, done = t.r.cfg.Leftovers.Prepare(t.w)
			defer done()
			r.Program = batch
		}
	}
	watcher := &scriptWatcher{ctx: cmp.Or(t.w.Lasting, ctx), saver: saver}
	defer watcher.Ending(false)
	script.Observer = watcher
	setup, _ := command.SetupOf(r.Program)
	setup.Script = script
	r.Program = command.WithSetup(r.Program, setup)
	if t.w.Rank != nil {
		return t.w.Rank.Run(ctx, Prepared{Run: r, Start: run, Checkpoint: saver.Root(), Note: t.note})
	}
	return run(ctx, r)
}

// resumeReport starts a script's report with the standard output of its earlier runs. It returns a writer
// for the rest of the report, which also feeds the live output and later checkpoints.
func (t *running) resumeReport(saver Checkpointer, report io.Writer) (io.Writer, error) {
	earlier := saver.Restored()
	if t.w.LiveOutput != nil {
		live := shellcmd.NewReportWriter(t.w.LiveOutput)
		report = io.MultiWriter(report, live.LiveCopy())
		if earlier.Size() > 0 {
			_ = live.Restored(earlier.Size()) // never fails
		}
	}
	_, err := io.Copy(shellcmd.NewReportWriter(report).Stdout(), earlier)
	return io.MultiWriter(shellcmd.StdoutCopy(saver), report), err
}

// scriptWatcher implements command.ScriptObserver.
type scriptWatcher struct {
	ctx        context.Context // stored because the observer's methods take none
	saver      Checkpointer
	stop       func() // nil unless the saver is watching
	terminated bool
}

func (w *scriptWatcher) Starting(start command.ScriptStart) {
	w.stop = lifetime.Start(w.ctx, func(ctx context.Context) { w.saver.Watch(ctx, start) })
}

func (w *scriptWatcher) Ending(terminated bool) {
	if w.stop != nil {
		w.stop()
		w.stop, w.terminated = nil, terminated
	}
}

func (w *scriptWatcher) Exited(exit command.ScriptExit) {
	w.Ending(false)
	if !exit.Succeeded { // for the next run or attempt, or for a retry of the job
		w.saver.Finish(w.ctx, w.terminated, exit)
	}
}
