package result

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/frontend/effects"
	"github.com/meshnode/meshnode/internal/frontend/receive"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/protocol"
)

// reportReader reads the reports of a job of each: the commands' output, in the order of their
// arguments, and the files that they returned.
type reportReader struct {
	open  openFunc
	files *receive.Receiver // nil discards the returned files
	// sentTo returns what is known of the command at an index, and sent is that of the current report.
	sentTo  func(index int) receive.Sent
	sent    receive.Sent
	isRetry bool
	misses  *missCheck // may be nil

	remarks                  effects.Remarks
	outside                  outsideFiles
	commands                 int // in the complete result
	total, failed, discarded int // commands, failed commands, and discarded files
	removals                 int // discarded like those files
	stopped                  int // unfinished scripts whose files were written
	first                    *shellcmd.Outcome
	remedy                   string // for first, if a retry would not help
}

// collectCommands writes the output of a job of each. It returns an error if any command failed.
func (o Output) collectCommands(ctx context.Context, c *localapi.Client, st api.JobStatus, stdout, stderr io.Writer) error {
	r := &reportReader{commands: st.Parts, isRetry: st.RetryOf.Defined()}
	job := Inputs(c, st.Job)
	r.misses = newMissCheck(ctx, job, st)
	r.sentTo = func(index int) receive.Sent {
		return receive.Sent{Job: st.Job, Task: index, Inputs: job.Command(ctx, index)}
	}
	err := o.withReceiver(ctx, c, st, stderr, func(files *receive.Receiver) error {
		return o.writePieces(ctx, stdout, func(open openFunc) error {
			r.open, r.files = open, files
			if err := r.all(ctx, c, st, stderr); err != nil || files == nil || r.total == r.commands {
				return err
			}
			return r.readStopped(ctx, c, st.Job)
		})
	})
	r.outside.print(stderr, o.Files)
	if err != nil {
		return err
	}
	isAccepted := Available(st) || o.Partial && r.stopped == 0
	if err := r.summarize(st, stderr); err != nil || isAccepted {
		return err
	}
	return incomplete(st, render.FetchNames(ctx, c))
}

// incomplete returns the error for the files of a job that has no result.
func incomplete(st api.JobStatus, names render.Names) error {
	err := fmt.Errorf("the result is incomplete: the job %s", endedText(st))
	if st.State == protocol.StateFailed {
		err = fmt.Errorf("%w: %s", err, termtext.Printable(names.Replace(st.Error)))
	}
	if st.Cause == protocol.CauseDependency {
		return cause.WithHint(err, "retry the dependency, and then this job with: meshnode job retry "+st.Job.String()+" --after NEW")
	}
	return cause.WithHint(err, "run what is missing with: meshnode job retry "+st.Job.String())
}

// Stopped returns the commands of a job that were stopped and have left a report. If the job has ended, it
// waits until its scripts have exited.
func Stopped(ctx context.Context, c *localapi.Client, job protocol.CID) (stopped []api.CommandStatus, err error) {
	_, err = route.Commands.Call(ctx, c, job, func(command api.CommandStatus) error {
		if command.Stopped.Defined() {
			stopped = append(stopped, command)
		}
		return nil
	})
	return stopped, err
}

// WarnStopped says that count scripts were stopped, and that their files were written all the same.
func WarnStopped(w io.Writer, count int) {
	if count > 0 {
		fmt.Fprintf(w, "meshnode: warning: the files of %s that did not finish may be incomplete\n", quantity.Count(count, "script"))
	}
}

// readStopped writes the files of the stopped scripts. Their output is only in their logs, because it is no
// part of a result.
func (r *reportReader) readStopped(ctx context.Context, c *localapi.Client, job protocol.CID) error {
	stopped, err := Stopped(ctx, c, job)
	if err != nil {
		return err
	}
	for _, command := range stopped {
		report, stop := Pipe(func(w io.Writer) error { return c.Cat(ctx, command.Stopped, w) })
		r.sent = r.sentTo(command.Index)
		end, err := r.read(report, nil, io.Discard)
		_ = stop() // always returns nil
		if err != nil {
			return fmt.Errorf("reading the files of command %d: %w", command.Index+1, err)
		}
		r.remarks.Add(r.sent.Job, end)
		r.stopped++
	}
	return nil
}

// all reads all reports, from the result or, if the job has none, from its finished tasks.
func (r *reportReader) all(ctx context.Context, c *localapi.Client, st api.JobStatus, stderr io.Writer) error {
	if st.RetryOf.Defined() || !Available(st) && !st.State.Ended() {
		return r.listed(ctx, c, st)
	}
	if Available(st) {
		return r.stream(func(w io.Writer) error {
			provisional, err := c.Result(ctx, st.Job, w)
			warnProvisional(stderr, provisional)
			return err
		}, 0)
	}
	done, err := finishedTasks(ctx, c, st)
	for i := 0; err == nil && i < len(done); i++ {
		err = r.stream(func(w io.Writer) error { return c.Cat(ctx, done[i].Result, w) }, done[i].Index)
	}
	return err
}

// listed reads the reports that the job has now, including those that a retry has kept.
func (r *reportReader) listed(ctx context.Context, c *localapi.Client, st api.JobStatus) error {
	all, err := socketNode{c}.Commands(ctx, st.Job)
	r.commands = len(all)
	for i := 0; err == nil && i < len(all); i++ {
		if report := all[i].Report; report.Defined() {
			err = r.stream(func(w io.Writer) error { return c.Cat(ctx, report, w) }, i)
		} else if Available(st) {
			err = fmt.Errorf("no live node knows the result of command %d", i+1)
		}
	}
	return err
}

// Pipe calls write in a goroutine, and returns a reader of its output and then its error. Stop makes
// further writes fail.
func Pipe(write func(io.Writer) error) (r *bufio.Reader, stop func() error) {
	in, out := io.Pipe()
	go func() { _ = out.CloseWithError(write(out)) }() // always returns nil
	return bufio.NewReaderSize(in, 64<<10), in.Close
}

// stream reads consecutive reports. The first belongs to the command at index.
func (r *reportReader) stream(write func(io.Writer) error, index int) error {
	reports, stop := Pipe(write)
	defer stop()
	for ; ; index++ {
		if _, err := reports.Peek(1); err == io.EOF { // bufio does not wrap io.EOF
			return nil
		} else if err != nil {
			return err
		}
		to, err := r.open(index)
		if err != nil {
			return err
		}
		if r.files != nil {
			r.sent = r.sentTo(index)
		}
		end, remedy, err := r.readChecked(reports, to, index)
		if err != nil {
			return fmt.Errorf("reading the result of command %d: %w", index+1, err)
		}
		r.total++
		r.remarks.Add(r.sent.Job, end)
		if end.Failed() {
			r.failed++
			if r.first == nil {
				r.first = end
				r.remedy = remedy
			}
		}
	}
}

// readChecked is like read for the finished command at an index. It returns a remedy if that has missed a local file.
func (r *reportReader) readChecked(report *bufio.Reader, stdout io.Writer, index int) (end *shellcmd.Outcome, remedy string, err error) {
	if r.misses == nil {
		end, err = r.read(report, stdout, io.Discard)
		return end, "", err
	}
	if end, err = r.read(report, stdout, &r.misses.complaints); err != nil {
		return nil, "", err
	}
	remedy, err = r.misses.finish(index, end)
	return end, remedy, err
}

// read reads one report, and writes its files. Stdout may be nil.
func (r *reportReader) read(report *bufio.Reader, stdout, stderr io.Writer) (*shellcmd.Outcome, error) {
	stderr = io.MultiWriter(stderr, &r.remarks.Modules)
	end, err := shellcmd.ReadReport(report, shellcmd.Sink{Stdout: stdout, Stderr: stderr, File: r.receive})
	if err != nil || r.files == nil {
		return end, err
	}
	if !end.Failed() {
		r.files.Memory.NoteSuccess(r.sent.Job, r.sent.Task)
	}
	if !r.isRetry {
		return end, nil
	}
	return end, r.files.FinishRetry(r.sent, !end.Failed())
}

// receive opens the destination of a returned file.
func (r *reportReader) receive(f shellcmd.File) (io.WriteCloser, error) {
	if r.misses != nil {
		r.misses.noteReturned(f)
	}
	if r.files != nil {
		r.outside.add(f)
		return createIn(r.files, f, r.sent)
	}
	if f.Removed {
		r.removals++
	} else if !f.Folder {
		r.discarded++
	}
	return nil, nil
}

// summarize prints warnings, and returns an error if a command failed.
func (r *reportReader) summarize(st api.JobStatus, stderr io.Writer) error {
	r.remarks.Print(stderr)
	WarnStopped(stderr, r.stopped)
	if r.discarded > 0 {
		fmt.Fprintf(stderr, "meshnode: note: the commands returned %s; --files DIR saves them\n", quantity.Count(r.discarded, "file"))
	}
	if r.removals > 0 {
		fmt.Fprintf(stderr, "meshnode: note: the commands removed or moved %s; --files DIR does the same there\n", quantity.Count(r.removals, "input"))
	}
	switch missing := r.commands - r.total; {
	case missing > 0 && !st.State.Ended():
		return cause.WithHint(fmt.Errorf("the result is partial: %d of %d commands have finished, of which %d failed", r.total, r.commands, r.failed),
			"wait for the rest with: meshnode job wait "+st.Job.String())
	case missing > 0:
		fmt.Fprintf(stderr, "meshnode: warning: the job %s, and %d of its %s produced no result\n", endedText(st), missing, quantity.Count(r.commands, "command"))
	}
	if r.failed == 0 && r.files != nil {
		return r.remarks.FilesErr()
	}
	if r.failed == 0 {
		return nil
	}
	err := fmt.Errorf("%d of %d commands failed; the first: %d (%s): %s",
		r.failed, r.total, r.first.Seq, r.first.Text(), termtext.Printable(r.first.Command))
	hint := fmt.Sprintf("see their standard error with: meshnode job logs %[1]s --failed, and run them again with: meshnode job retry %[1]s", st.Job)
	return cause.WithHint(err, cmp.Or(r.remedy, hint))
}
