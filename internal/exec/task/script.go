package task

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"path/filepath"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/exec/shellcmd"
	"github.com/meshnode/meshnode/internal/exec/subprocess"
	"github.com/meshnode/meshnode/internal/exec/tenant"
	"github.com/meshnode/meshnode/internal/exec/workspace"
	"github.com/meshnode/meshnode/protocol"
)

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
	// Watch saves the checkpoint whenever it changes, until ctx is done.
	Watch(ctx context.Context, start subprocess.ScriptStart)
	// Finish saves the last checkpoint after Watch has returned. Terminated means that the script was alive
	// until then.
	Finish(ctx context.Context, terminated bool, exit subprocess.ScriptExit)
	Close()
}

// Leftovers keeps the files that scripts do not return; see package leftover.
type Leftovers interface {
	// Prepare returns where a run may write them. The caller must call done after the run.
	Prepare(w Work) (to subprocess.Leftovers, done func())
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
	owner.Sealed = m.Policy.Memo && t.r.cfg.Tenants.CanSeal() && !owner.Network && !m.Policy.Script && !t.hasEnvironment()
	guarded := t.r.cfg.Tenants.Guard(t.r.cfg.Subprocesses.Run, owner)
	run := func(ctx context.Context, r subprocess.Run) (subprocess.Report, error) {
		report, err := guarded(ctx, r)
		if t.r.cfg.Tenants != nil && r.Program.Kind == protocol.Exec && (!owner.Sealed || report.UsedNode) {
			t.personal.Store(true)
		}
		return report, err
	}
	if !m.Policy.Script || r.Program.Kind != protocol.Exec {
		return run(ctx, r)
	}
	if t.r.cfg.Checkpoints == nil {
		return subprocess.Report{}, fmt.Errorf("this node cannot store the checkpoints of job %s", t.w.Job)
	}
	return t.runScript(ctx, run, r)
}

func (t *running) runScript(ctx context.Context, run subprocess.Runner, r subprocess.Run) (none subprocess.Report, err error) {
	if r.ScriptDir, err = filepath.Abs(filepath.Join(t.r.scratch, "script-"+rand.Text())); err != nil {
		return none, err
	}
	defer workspace.RemoveAll(r.ScriptDir)
	restored, err := workspace.NewSource(r.ScriptDir)
	if err != nil {
		return none, err
	}
	saver, err := t.r.cfg.Checkpoints.Restore(ctx, t.w, restored, t.note)
	if err != nil {
		return none, err
	}
	defer saver.Close()
	if err := restored.Save(); err != nil {
		return none, err
	}
	if r.Program.Errands {
		if r.Out, err = t.resumeReport(saver, r.Out); err != nil {
			return none, err
		}
		if t.r.cfg.Leftovers != nil {
			var done func()
			r.Leftovers, done = t.r.cfg.Leftovers.Prepare(t.w)
			defer done()
		}
	}
	watcher := &scriptWatcher{ctx: cmp.Or(t.w.Lasting, ctx), saver: saver}
	defer watcher.Ending(false)
	r.Script = watcher
	return run(ctx, r)
}

// resumeReport starts a script's report with the standard output of its earlier runs. It returns a writer
// for the rest of the report, which also feeds the live output and later checkpoints.
func (t *running) resumeReport(saver Checkpointer, report io.Writer) (io.Writer, error) {
	earlier := saver.Restored()
	if t.w.LiveOutput != nil {
		live := shellcmd.NewReportWriter(t.w.LiveOutput)
		if report = io.MultiWriter(report, live.LiveCopy()); earlier.Size() > 0 {
			_ = live.Restored(earlier.Size()) // never fails
		}
	}
	_, err := io.Copy(shellcmd.NewReportWriter(report).Stdout(), earlier)
	return io.MultiWriter(shellcmd.StdoutCopy(saver), report), err
}

// scriptWatcher implements subprocess.ScriptObserver.
type scriptWatcher struct {
	ctx        context.Context // stored because the observer's methods take none
	saver      Checkpointer
	stop       func() // nil unless the saver is watching
	terminated bool
}

func (w *scriptWatcher) Starting(start subprocess.ScriptStart) {
	w.stop = lifetime.Start(w.ctx, func(ctx context.Context) { w.saver.Watch(ctx, start) })
}

func (w *scriptWatcher) Ending(terminated bool) {
	if w.stop != nil {
		w.stop()
		w.stop, w.terminated = nil, terminated
	}
}

func (w *scriptWatcher) Exited(exit subprocess.ScriptExit) {
	if w.Ending(false); !exit.Succeeded { // for the next run or attempt, or for a retry of the job
		w.saver.Finish(w.ctx, w.terminated, exit)
	}
}
