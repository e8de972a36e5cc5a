package batch

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"sync"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/cli/clierr"
	"github.com/meshnode/meshnode/internal/cli/jobs/enter"
	"github.com/meshnode/meshnode/internal/cli/jobs/result"
	"github.com/meshnode/meshnode/internal/cli/jobs/submit"
	"github.com/meshnode/meshnode/internal/cli/ui/advice"
	"github.com/meshnode/meshnode/internal/cli/ui/progress"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/frontend/effects"
	"github.com/meshnode/meshnode/internal/frontend/named"
	"github.com/meshnode/meshnode/internal/frontend/receive"
	"github.com/meshnode/meshnode/internal/frontend/script"
	"github.com/meshnode/meshnode/internal/frontend/sent"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/protocol"
)

// waiter follows a job of scripts.
type waiter struct {
	client  *localapi.Client
	id      protocol.CID
	job     *script.Job
	indexes []int // of an array
	names   render.Names
	hasEnv  bool // the job has a --python-env

	mu       sync.Mutex // guards the fields below
	stdout   io.Writer
	stderr   *importWatcher
	live     map[int]*console // by task
	finished map[int]bool
	stopped  int // of those
	failed   int
	first    *shellcmd.Outcome // of the failed task with the lowest index
	inputs   *sent.Job
	files    receive.Receiver
	returned map[string]bool // the local names of those files
	remarks  effects.Remarks

	preparations progress.Preparations
	safety       submit.Safety
}

// wait prints the output of a job's scripts as they run, and writes the files that they return.
func wait(ctx context.Context, c *localapi.Client, s submitted, stdout, stderr io.Writer) error {
	id, job := s.id, s.job
	scripts := stderr
	if len(s.indexes()) > 1 {
		scripts = &hintFilter{to: stderr, seen: map[string]bool{}}
	}
	w := &waiter{
		client: c, id: id, job: job, indexes: s.indexes(), names: render.FetchNames(ctx, c), hasEnv: s.hasEnv,
		stdout: stdout, stderr: &importWatcher{Writer: scripts}, live: map[int]*console{}, finished: map[int]bool{},
		returned: map[string]bool{},
	}
	w.files.Own = true
	w.files.Project = s.description.Job.Project
	w.files.Memory = receive.AfterSending(job.Record, job.Inputs, id)
	w.files.CanFetch = sent.CanFetch(ctx, c)
	w.inputs = result.Inputs(c, id)
	w.preparations = progress.Preparations{Names: w.names, Stderr: stderr}
	stop := lifetime.Start(ctx,
		// The reports have all the output, and any lasting failure affects them too.
		func(ctx context.Context) { _ = c.Output(ctx, id, w.printLive) },
		func(ctx context.Context) { enter.Watch(ctx, c, id, w.note, w.observe) },
		func(ctx context.Context) { w.noteRanks(ctx, id) })
	st, err := c.Follow(ctx, id, script.Stage, func(d api.TaskDone) error { return w.finish(ctx, d) })
	stop()
	w.preparations.Close()
	if err == nil && !st.State.Ended() { // so that a following command finds the job ended
		stop := lifetime.Start(ctx, func(ctx context.Context) { enter.NoteWaiting(ctx, c, id, w.note) })
		st, err = c.Wait(ctx, id, nil)
		stop()
	}
	if err == nil && len(w.finished) < len(job.Returns) {
		err = w.finishStopped(ctx, id)
	}
	w.files.Finish()
	w.files.Report(stderr)
	files := ""
	if len(job.Returns[0]) > 0 {
		files = " --files ."
	}
	switch {
	case ctx.Err() != nil:
		return cause.WithHint(context.Cause(ctx), interruptedHint(w.awaitSafety(ctx, id, stderr), id, files))
	case advice.IsDisconnected(err):
		return w.safety.Disconnected(err, id, files, "")
	case err != nil:
		return cause.WithHint(err, fmt.Sprintf("the job is not affected; get its result with: meshnode job result %s%s", id, files))
	}
	unwritten := cmp.Or(w.files.Err(), w.remarks.FilesErr())
	if w.files.IsIncomplete() {
		unwritten = cause.WithHint(unwritten, fmt.Sprintf("get them with: meshnode job result %s --files DIR", id))
	}
	failure := w.summarize(st)
	hasFailed := st.State == protocol.StateFailed || w.failed > w.stopped
	if hasFailed && !job.Spec.Access.Shell { // a shell's status is that of the user's last command
		failure = advice.WithLeftOut(failure, job.Spec.LeftOut)
	}
	if failure != nil && unwritten != nil {
		fmt.Fprintln(stderr, "meshnode: "+unwritten.Error())
	}
	return cmp.Or(failure, unwritten)
}

// interruptedHint says what became of a job whose waiter was interrupted. The argument files is
// appended to "job result".
func interruptedHint(st api.JobStatus, id protocol.CID, files string) string {
	result := fmt.Sprintf("get its result with: meshnode job result %s%s", id, files)
	if st.State.Ended() {
		return fmt.Sprintf("job %s had already ended; it %s\n%s", id, render.JobPredicate(st), result)
	}
	return fmt.Sprintf("job %[1]s was not cancelled, and continues in the mesh\n"+
		"follow it with: meshnode job logs -f %[1]s\n%[2]s\ncancel it with: meshnode job cancel %[1]s", id, result)
}

// note prints a line between those of the scripts.
func (w *waiter) note(text string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.preparations.Clear()
	fmt.Fprintln(w.stderr, "meshnode: "+termtext.Printable(text))
}

// observe shows whether the job is safe, and what its workers are preparing.
func (w *waiter) observe(st api.JobStatus) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if line := w.safety.Observe(st); line != "" {
		w.preparations.Clear()
		fmt.Fprintln(w.stderr, line)
	}
	if text := w.preparations.Observe(st); text != "" {
		fmt.Fprintln(w.stderr, "meshnode: "+text)
	}
}

// console returns the printer of a task. The caller holds mu.
func (w *waiter) console(task int) *console {
	if w.live[task] == nil {
		prefix := "meshnode: "
		if len(w.indexes) > 0 {
			prefix += fmt.Sprintf("index %d: ", w.indexes[task])
		}
		note := func(text string) {
			w.preparations.Clear()
			fmt.Fprintln(w.stderr, prefix+termtext.Printable(w.names.Replace(text)))
		}
		w.live[task] = newConsole(w.stdout, w.stderr, len(w.indexes) > 1, note)
	}
	return w.live[task]
}

func (w *waiter) printLive(c api.OutputChunk) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if c.Index < 0 || c.Index >= len(w.job.Returns) || w.finished[c.Index] {
		return nil
	}
	if len(c.Data) > 0 { // a live line would overwrite an unfinished line of the script
		w.preparations.Close()
	}
	return w.console(c.Index).live(c)
}

// finish prints the rest of a task's output, and writes its files.
func (w *waiter) finish(ctx context.Context, d api.TaskDone) error {
	if d.Index < 0 || d.Index >= len(w.job.Returns) {
		return fmt.Errorf("the node reported task %d of %d", d.Index+1, len(w.job.Returns))
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.preparations.Close()
	out := w.console(d.Index)
	w.finished[d.Index] = true
	delete(w.live, d.Index)
	read := func(to shellcmd.Sink) (*shellcmd.Outcome, error) {
		to.Stderr = io.MultiWriter(to.Stderr, &w.remarks.Modules) // only the run that counts
		return w.readReport(ctx, d.Result, to)
	}
	end, err := out.finish(read, w.receiver(ctx, d.Index))
	if err != nil {
		return fmt.Errorf("reading the result: %w", err)
	}
	w.remarks.Add(w.id, end)
	if end.Failed() {
		w.failed++
		if w.first == nil || end.Seq < w.first.Seq {
			w.first = end
		}
	} else {
		w.files.Memory.NoteSuccess(w.id, d.Index)
	}
	return nil
}

// finishStopped is like finish for the scripts that a cancellation or the end of the job has stopped.
func (w *waiter) finishStopped(ctx context.Context, id protocol.CID) error {
	stopped, err := result.Stopped(ctx, w.client, id)
	if err != nil {
		return err
	}
	for _, command := range stopped {
		if err := w.finish(ctx, api.TaskDone{Index: command.Index, Result: command.Stopped}); err != nil {
			return err
		}
		w.stopped++
	}
	if len(w.returned) > 0 {
		result.WarnStopped(w.stderr, w.stopped)
	}
	return nil
}

func (w *waiter) readReport(ctx context.Context, report protocol.CID, to shellcmd.Sink) (*shellcmd.Outcome, error) {
	in, stop := result.Pipe(func(out io.Writer) error { return w.client.Cat(ctx, report, out) })
	defer stop()
	return shellcmd.ReadReport(in, to)
}

// receiver returns the function that opens a task's returned files. It rejects files that were not
// requested, because the worker chooses the names.
func (w *waiter) receiver(ctx context.Context, task int) shellcmd.CreateFunc {
	inputs := w.inputs.Command(ctx, task)
	return func(f shellcmd.File) (io.WriteCloser, error) {
		if w.job.Admits(task, f) {
			local := w.job.Local(f.Name)
			w.returned[local] = true
			f.Attrs = w.job.TrueAttrs(f)
			known := receive.Sent{Job: w.id, Task: task, Inputs: inputs, Saw: w.job.Saw(f.Name), Elsewhere: !w.job.WasSent(f.Name)}
			known.WasHere = w.job.WasHere(f.Name)
			return w.files.Merge(f, filepath.FromSlash(local), known)
		}
		return nil, fmt.Errorf("a worker returned %q, which was not requested", f.Name)
	}
}

// summarize returns the error for how an ended job went, with the exit status of its first failed
// script.
func (w *waiter) summarize(st api.JobStatus) error {
	w.remarks.Print(w.stderr)
	if missing := len(w.job.Returns) - len(w.finished) + w.stopped; missing > 0 || st.IsWithheld() {
		st.Error = w.names.Replace(st.Error)
		if err := advice.JobError(st); err != nil {
			return err
		}
		return cause.WithHint(fmt.Errorf("the results of %s are out of reach", quantity.Count(missing, "task")),
			"try again with: meshnode job result "+st.Job.String())
	}
	missed := w.job.Missed(w.stderr.missed.String(), w.returned)
	if w.first == nil && missed.Problem() != "" && !w.job.Spec.Access.Shell {
		return cause.WithHint(errors.New("the script exited with status 0, but "+missed.Problem()), missed.Hint())
	}
	if w.first == nil {
		return nil
	}
	if w.job.Spec.Access.Shell {
		return shellError(w.first)
	}
	err := errors.New("the script failed: " + termtext.Printable(w.first.Text()))
	if len(w.indexes) > 0 {
		err = fmt.Errorf("%d of %s failed; the first is index %d: %s",
			w.failed, quantity.Count(len(w.indexes), "task"), w.first.Seq, termtext.Printable(w.first.Text()))
	}
	hint := failureHint(st.Job.String(), w.first, w.stderr.failed && !w.hasEnv)
	hint = cmp.Or(w.rankHint(), missed.Hint(), w.missingProgramHint(), hint)
	return clierr.WithStatus(cause.WithHint(err, hint), w.first.Status())
}

// shellError returns the error for an interactive shell that did not succeed. An exit status alone is
// usually that of the user's last command, and needs no message.
func shellError(end *shellcmd.Outcome) error {
	err := errors.New("the shell has ended: " + termtext.Printable(end.Text()))
	if end.Reason == "" && end.Signal == 0 && len(end.Missing) == 0 {
		err = clierr.Printed(err)
	}
	return clierr.WithStatus(err, end.Status())
}

// statusNotFound is the exit status of a shell that cannot find a program.
const statusNotFound = 127

// importWatcher passes a script's standard error on, and notes whether Python failed to import a
// module. It misses a message that is split between two writes, which costs only a hint.
type importWatcher struct {
	io.Writer
	failed  bool
	absent  string // the last program that a shell has not found
	library string // the last shared library that a loader has not found
	missed  named.Complaints
}

func (w *importWatcher) Write(p []byte) (int, error) {
	w.failed = w.failed || bytes.Contains(p, []byte("ModuleNotFoundError"))
	w.absent = cmp.Or(absentProgram(p), w.absent)
	w.library = cmp.Or(absentLibrary(p), w.library)
	_, _ = w.missed.Write(p) // never fails
	return w.Writer.Write(p)
}

// failureHint returns the next step after a script of the job has failed.
// lacksPackages reports that an import failed in a job without --python-env.
func failureHint(job string, end *shellcmd.Outcome, lacksPackages bool) string {
	switch {
	case end.TimedOut():
		return "a retry resumes from the script's checkpoint, if it has one, and can have more time: meshnode job retry " +
			job + " --timeout TIME"
	case lacksPackages:
		return "submit again with --python-env active to send your installed packages, or with --file to send your own modules"
	}
	return "run what failed again, optionally with a fixed script: meshnode job retry " + job + " [SCRIPT]"
}
