package task

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"

	"github.com/meshnode/meshnode/internal/exec/shellcmd"
	"github.com/meshnode/meshnode/internal/exec/subprocess"
	"github.com/meshnode/meshnode/internal/exec/tenant"
)

// Checkpoints stores the checkpoints of scripts; see protocol.Policy.Script.
type Checkpoints interface {
	// Restore writes the task's newest checkpoint, if it has one, to shellcmd.CheckpointPath in dir.
	// The result saves later ones. Both call note with messages for the user. If the checkpoint is
	// unreachable, the error is a *Failed of the kind protocol.FailInput.
	Restore(ctx context.Context, w Work, dir string, note func(string)) (Checkpointer, error)
}

// Checkpointer saves the checkpoints of one run of a script. Its methods are not called
// concurrently.
type Checkpointer interface {
	// Watch saves the checkpoint in the task's directory whenever it changes, until ctx is done.
	Watch(ctx context.Context, dir string)
	// Save saves the checkpoint that a script left in dir when it exited.
	Save(ctx context.Context, dir string)
}

// runTries runs a task again while its command fails, up to Policy.Tries times in all. Each attempt
// starts in a new directory. The log covers all attempts, and the result only the last.
func (t *running) runTries(ctx context.Context) (Output, error) {
	for t.attempt = 1; ; t.attempt++ {
		out, err := t.runOrSkip(ctx)
		if err != nil || t.lastAttempt() || t.failedItems.Load() == 0 {
			return out, err
		}
		t.counters.reset()
		t.failedItems.Store(0)
		t.note(fmt.Sprintf("the command failed; starting attempt %d of %d", t.attempt+1, t.w.Manifest.Policy.Tries))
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
	run := t.r.cfg.Tenants.Guard(t.r.cfg.Subprocesses.Run, tenant.Of(m.Submitter, m.Require.Network))
	if !m.Policy.Script || !r.Program.Errands {
		return run(ctx, r)
	}
	if t.r.cfg.Checkpoints == nil {
		return subprocess.Report{}, fmt.Errorf("this node cannot store the checkpoints of job %s", t.w.Job)
	}
	if t.w.LiveOutput != nil {
		r.Out = io.MultiWriter(r.Out, shellcmd.NewReportWriter(t.w.LiveOutput).LiveCopy())
	}
	err := os.MkdirAll(t.r.scratch, 0o700)
	if err == nil {
		r.ScriptDir, err = os.MkdirTemp(t.r.scratch, "script-")
	}
	if err != nil {
		return subprocess.Report{}, err
	}
	defer subprocess.RemoveAll(r.ScriptDir)
	if r.ScriptDir, err = filepath.Abs(r.ScriptDir); err != nil {
		return subprocess.Report{}, err
	}
	saver, err := t.r.cfg.Checkpoints.Restore(ctx, t.w, r.ScriptDir, t.note)
	if err != nil {
		return subprocess.Report{}, err
	}
	watching, stop := context.WithCancel(ctx)
	var watcher sync.WaitGroup
	r.Started = func(dir string) { watcher.Go(func() { saver.Watch(watching, dir) }) }
	report, err := run(ctx, r)
	stop()
	watcher.Wait()
	if err == nil && report.FailedCommands > 0 { // for the next attempt, or for a retry of the job
		saver.Save(ctx, r.ScriptDir)
	}
	return report, err
}
