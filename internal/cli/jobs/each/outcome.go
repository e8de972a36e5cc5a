package each

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/cli/clierr"
	"github.com/meshnode/meshnode/internal/cli/jobs/result"
	"github.com/meshnode/meshnode/internal/cli/jobs/submit"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/compat/parallel"
	"github.com/meshnode/meshnode/internal/compat/parallel/plan"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/frontend/named"
	"github.com/meshnode/meshnode/internal/frontend/receive"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/protocol"
)

// unknownStatus is the job log's exit value for a command that may or may not have run. GNU
// parallel uses it for killed commands.
const unknownStatus = -1

// outcome is the final result of a command.
type outcome struct {
	job    *plan.Job
	done   api.TaskDone
	end    *shellcmd.Outcome
	inputs receive.Inputs
	ranIn  protocol.CID // its job in the mesh, if it had one

	stderr string // the end of a failed command's standard error
	// hasRemedy means that its worker has made it fail, and has said what to do.
	hasRemedy bool
}

// unknown reports whether the command's result is unknown. With --once, a command on a failed node
// may or may not have run.
func (o *outcome) unknown() bool { return o.done.Failed != "" }

// command returns the command as it ran, with the number of its job slot if that is known.
func (o *outcome) command() string {
	if o.end.Slot == 0 {
		return o.job.Shell.Command
	}
	return o.job.Shell.WithSlot(o.end.Slot).Command
}

// failed returns the command's exit status and whether it counts as failed.
func (o *outcome) failed() (status int, failed bool) {
	switch e := o.end; {
	case e.Exit < 0:
		return errorStatus, true
	case e.Exit != 0:
		return e.Exit, true
	case e.Signal != 0:
		return clierr.StatusSignal + e.Signal, true
	}
	return 1, o.end.Failed()
}

// order releases outcomes in the order of their commands, for --keep-order.
type order struct {
	at   map[*plan.Job]int
	held map[int]*outcome // outcomes that wait for earlier ones
	next int
	size int // total bytes of the held reports
}

// maxHeld bounds the bytes of held reports. Others are fetched from the node again.
const maxHeld = 64 << 20

func (o *order) place(j *plan.Job, at int) {
	if o.at == nil {
		o.at, o.held = map[*plan.Job]int{}, map[int]*outcome{}
	}
	o.at[j] = at
}

// ready adds an outcome and returns those that can be printed now.
func (o *order) ready(x *outcome) []*outcome {
	if o.size+len(x.done.Content) > maxHeld {
		x.done.Content = nil
	}
	o.size += len(x.done.Content)
	o.held[o.at[x.job]] = x
	var out []*outcome
	for ; o.held[o.next] != nil; o.next++ {
		x := o.held[o.next]
		delete(o.held, o.next)
		o.size -= len(x.done.Content)
		out = append(out, x)
	}
	return out
}

// finishHeld prints the outcomes that still wait for a command that did not run, in order.
func (r *runner) finishHeld(ctx context.Context) error {
	for _, at := range slices.Sorted(maps.Keys(r.order.held)) {
		if err := r.finish(ctx, r.order.held[at]); err != nil {
			return err
		}
	}
	return nil
}

// ended handles the result of a command, which got the given inputs.
func (r *runner) ended(ctx context.Context, job protocol.CID, j *plan.Job, d api.TaskDone, inputs receive.Inputs) error {
	x := &outcome{job: j, done: d, inputs: inputs, ranIn: job}
	var last tail
	var complaints named.Complaints
	var err error
	if x.unknown() {
		x.end = &shellcmd.Outcome{Exit: unknownStatus, Reason: r.names.Replace(d.Failed), Started: time.Now()}
	} else if x.end, err = r.report(ctx, d, shellcmd.Sink{Stderr: io.MultiWriter(&last, &complaints)}); err != nil {
		return fmt.Errorf("reading the result of command %d: %w", j.Seq, err)
	}
	if x.end.Started.IsZero() { // a verified report has no timings
		x.end.Started = time.Now()
	}
	j.Tries++
	x.hasRemedy = x.end.Exit == 0 && x.end.Reason != ""
	if !x.end.Failed() && complaints.String() != "" { // a pipeline hides such a failure
		x.end.Reason = hiddenFailure(r.plan, j, complaints.String())
	}
	status, failed := x.failed()
	if failed {
		x.stderr = complaints.String() + "\n" + string(last.text)
	}
	isDirect := job == "" // in a job, the mesh has made all attempts
	if failed && isDirect && j.Tries < r.plan.Options.Retries {
		r.retry = append(r.retry, j)
		r.drawProgress()
		return nil
	}
	r.remarks.Add(job, x.end)
	if failed {
		r.tally.Failed++
		r.tally.LastFailed = status
		if r.failed == nil || j.Seq < r.failed.x.job.Seq {
			r.failed = &failedCommand{x, r.host(x)}
		}
	} else {
		r.tally.Succeeded++
	}
	ready := []*outcome{x}
	if r.plan.Options.KeepOrder {
		ready = r.order.ready(x)
	}
	for _, x := range ready {
		if err := r.finish(ctx, x); err != nil {
			return err
		}
	}
	r.drawProgress()
	return r.checkHalt(ctx, job)
}

// checkHalt stops the run if the --halt condition is met, either at once or after the running
// commands finish.
func (r *runner) checkHalt(ctx context.Context, job protocol.CID) error {
	if r.halted || !r.plan.Halt.Reached(r.tally) {
		return nil
	}
	r.halted, r.atHalt = true, r.tally
	if r.plan.Halt.When == parallel.Now {
		return errHalted
	}
	if !job.Defined() { // the commands of --onall belong to no job
		return nil
	}
	if err := route.Stop.Call(ctx, r.client, job); err != nil && !errors.Is(err, api.ErrEnded) {
		return fmt.Errorf("halting: %w", err)
	}
	return nil
}

// report reads a command's report.
func (r *runner) report(ctx context.Context, d api.TaskDone, to shellcmd.Sink) (*shellcmd.Outcome, error) {
	if len(d.Content) > 0 {
		return shellcmd.ReadReport(bufio.NewReader(bytes.NewReader(d.Content)), to)
	}
	in, stop := result.Pipe(func(w io.Writer) error { return r.fetch(ctx, d, w) })
	defer stop()
	end, err := shellcmd.ReadReport(in, to)
	if err == nil {
		_, err = io.Copy(io.Discard, in) // picks up Cat's error
	}
	return end, err
}

// finish prints a command's output and writes its returned files. It logs the command last, so that
// a crash in between repeats the output on --resume instead of losing it.
func (r *runner) finish(ctx context.Context, x *outcome) error {
	stdout, stderr, closeFiles := r.outputs(x)
	failures := r.files.Failures()
	to := shellcmd.Sink{Stdout: stdout, Stderr: stderr, File: func(f shellcmd.File) (io.WriteCloser, error) {
		known := receive.Sent{Job: x.ranIn, Task: x.done.Index, Inputs: x.inputs, Reported: f.Name}
		f = x.job.Packed.InTask(f)
		local, err := x.job.Packed.Destination(f)
		if err == nil {
			err = r.bundle.NoteOutput(local)
		}
		if err != nil {
			return nil, err
		}
		known.Saw = x.job.Packed.Saw(f.Name)
		known.Elsewhere = !x.job.Packed.CameFrom(f.Name, local)
		known.WasHere = x.job.Packed.SharedFrom(f.Name, local)
		return r.files.Merge(f, local, known)
	}}
	if r.plan.Results != nil {
		files, err := r.resultFiles(x.job)
		if err != nil {
			return err
		}
		to.Stdout, to.Stderr = files[0], files[1]
		closeFiles = func() error { return errors.Join(files[0].Close(), files[1].Close()) }
	}
	var err error
	if r.plan.Options.Verbose {
		fmt.Fprintln(r.errout, x.command())
	}
	if r.plan.Options.ShowCommand {
		_, err = fmt.Fprintln(stdout, x.command())
	}
	if err == nil && !x.unknown() {
		_, err = r.report(ctx, x.done, to)
	}
	if _, failed := x.failed(); !failed {
		r.files.Memory.NoteSuccess(x.ranIn, x.done.Index)
	}
	if err := errors.Join(err, closeFiles(), r.bundle.NoteEdits(r.files.Applied)); err != nil {
		return fmt.Errorf("printing the result of command %d: %w", x.job.Seq, err)
	}
	switch {
	case x.unknown():
		fmt.Fprintf(r.errout, "meshnode: command %d has no result and will not run again: %s\n", x.job.Seq, termtext.Printable(x.end.Reason))
	case x.end.Reason != "" && x.end.Exit == 0: // the summary has the first such reason
	case x.end.Reason != "":
		fmt.Fprintf(r.errout, "meshnode: command %d on %s was stopped: %s\n", x.job.Seq, r.host(x), termtext.Printable(x.end.Reason))
	}
	for _, name := range x.end.Missing {
		fmt.Fprintf(r.errout, "meshnode: command %d on %s did not create %s\n", x.job.Seq, r.host(x), termtext.Printable(name))
	}
	if r.log == nil || r.files.Failures() > failures || x.end.Unreturned > 0 { // --resume runs it again
		return nil
	}
	return r.log.Write(r.entry(x))
}

func (r *runner) entry(x *outcome) *parallel.Entry {
	e := &parallel.Entry{
		Seq: x.job.Seq, Host: r.host(x), Started: x.end.Started, Took: x.end.Duration,
		Send: x.job.Packed.Size(), Receive: x.done.Size, Exit: x.end.Exit, Signal: x.end.Signal,
		Command: x.command(), Identity: r.plan.Identity(x.job),
	}
	if _, failed := x.failed(); failed && e.Exit == 0 && e.Signal == 0 {
		e.Exit = 1
	}
	return e
}

// host returns the name of the node that ran a command, as a single word.
func (r *runner) host(x *outcome) string {
	name := r.names[x.done.Worker]
	if x.done.Worker == "" {
		return "-"
	}
	if name == "" {
		return render.ShortID(x.done.Worker)
	}
	return strings.ReplaceAll(termtext.Printable(name), " ", "_")
}

// resultFiles creates the files for a command's standard output and standard error.
func (r *runner) resultFiles(j *plan.Job) ([2]*os.File, error) {
	var files [2]*os.File
	stdout, stderr, seq := parallel.ResultFiles(r.plan.Results, &j.Job, r.plan.Names)
	if err := r.resultNames.Add(stdout); err != nil {
		return files, cause.WithHint(fmt.Errorf("--results: %w", err), "name the results by number, as in --results out/{#}/")
	}
	if err := os.MkdirAll(filepath.Dir(stdout), 0o777); err != nil {
		return files, err
	}
	for _, name := range []string{stdout, stderr, seq} {
		if err := r.bundle.NoteOutput(name); err != nil {
			return files, err
		}
	}
	err := os.WriteFile(seq, []byte(strconv.Itoa(j.Seq)+"\n"), 0o666)
	for i, path := range []string{stdout, stderr} {
		if err == nil {
			files[i], err = os.Create(path)
		}
	}
	return files, err
}

// logUnknown logs --once commands with an unknown status before they are submitted. If this process
// dies first, a later --resume does not start them again.
func (r *runner) logUnknown(jobs []*plan.Job) error {
	if r.log == nil || !r.plan.Options.Once {
		return nil
	}
	for _, j := range jobs {
		x := &outcome{job: j, end: &shellcmd.Outcome{Exit: unknownStatus, Started: time.Now()}}
		if err := r.log.Write(r.entry(x)); err != nil {
			return err
		}
	}
	return r.log.Sync()
}

// failedCommand is the failure that a run's summary reports.
type failedCommand struct {
	x    *outcome
	host string
}

func (f *failedCommand) text(t parallel.Tally, halted bool) string {
	text := strings.ReplaceAll(termtext.Printable(f.x.command()), "\n", " ")
	if len(text) > submit.MaxTitle {
		text = protocol.Cut(text, submit.MaxTitle) + "..."
	}
	how := "exit status " + strconv.Itoa(f.x.end.Exit)
	switch {
	case f.x.unknown():
		how = "no result"
	case f.x.end.Reason != "":
		how = f.x.end.Reason
	case f.x.end.Signal != 0:
		how = "signal " + strconv.Itoa(f.x.end.Signal)
	case len(f.x.end.Missing) > 0 && f.x.end.Exit == 0:
		how = "a --return file is missing"
	}
	verb := "failed"
	if halted {
		verb = "failed, and the run was halted"
	}
	return fmt.Sprintf("%d of %d commands %s; the first: %d on %s (%s): %s", t.Failed, t.Total, verb, f.x.job.Seq, f.host, how, text)
}

// drawProgress updates the progress display, if there is one.
func (r *runner) drawProgress() {
	if r.show == nil {
		return
	}
	done := r.tally.Failed + r.tally.Succeeded
	text := fmt.Sprintf("%d of %d commands done", done, r.tally.Total)
	if r.tally.Failed > 0 {
		text += fmt.Sprintf(", %d failed", r.tally.Failed)
	}
	r.show.Steps(text, done, r.tally.Total)
}

// outputs returns the writers for a command's standard output and standard error, which add the
// run's tags. The function done completes the last lines.
func (r *runner) outputs(x *outcome) (stdout, stderr io.Writer, done func() error) {
	if !r.plan.Options.TagsByNode() {
		return r.plan.Tagged(r.out, x.job), r.plan.Tagged(r.errout, x.job), func() error { return nil }
	}
	out, errout := &parallel.Tagged{W: r.out, Tag: r.host(x)}, &parallel.Tagged{W: r.errout, Tag: r.host(x)}
	return r.plan.Tagged(out, x.job), r.plan.Tagged(errout, x.job), func() error { return errors.Join(out.EndLine(), errout.EndLine()) }
}
