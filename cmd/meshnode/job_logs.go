package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/cli/clierr"
	"github.com/meshnode/meshnode/internal/cli/jobs/enter"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/core/job/jobquery"
	"github.com/meshnode/meshnode/internal/core/job/overview"
	"github.com/meshnode/meshnode/internal/frontend/notice"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

func newJobLogs(a *app) *cobra.Command {
	var task string
	var rank int
	var follow, failed bool
	cmd := a.define(command{
		use:   "logs JOB",
		short: "Print or follow the logs of a job's tasks",
		details: `Each ended run is printed in task order, and then the latest lines of each running one. With
--follow, the logs are streamed until the job ends. With --json, each entry is one line.
A log has a task's standard error and, for meshnode submit, its standard output too. If a
task ran twice, the heading marks the run that does not count.`,
		example: "meshnode job logs JOB\nmeshnode job logs JOB --task 0/12\nmeshnode job logs JOB --failed\n" +
			"# Follow the logs. Ctrl-C leaves the job running.\nmeshnode job logs -f JOB",
		args: exactly(1, "one job"),
		json: true,
		check: func(*invocation) error {
			switch {
			case rank < 0:
				return errNegativeRank
			case task != "" && !taskPattern.MatchString(task):
				return fmt.Errorf("--task must be STAGE/INDEX, such as 0/12, or an index of an array, not %q", task)
			case failed && follow:
				return errors.New("--failed shows finished runs, so it cannot be combined with --follow")
			}
			return nil
		},
		onNode: onJob(api.UseRead, func(x *invocation, job protocol.CID) error {
			task, err := x.task(job, task)
			if err != nil {
				return err
			}
			p := logPrinter{w: x.out, note: x.stderr, task: task, failed: failed, json: x.json, names: x.names()}
			if st, err := x.node.JobStatus(x.ctx, job); err == nil && !x.json {
				left := overview.LeftOutOfFailed(st)
				notice.PrintLeftOut(x.stderr, left) // first, because a log ends with its error
				p.owesLeftOut = len(left) == 0
				p.ofCommands = st.Commands
				p.omitsTasks = overview.IsOneScript(st) && task == "" && render.IsTerminal(os.Stdout)
			}
			if x.changed("rank") {
				if err := checkRank(x.ctx, x.node, job, rank); err != nil {
					return err
				}
				p.rank = &rank
			}
			if follow {
				return followLogs(x.ctx, x.node, job, p)
			}
			return printLogs(x.ctx, x.node, job, p)
		}),
	})
	cmd.Flags().StringVar(&task, "task", "", "show only this task: STAGE/INDEX, such as 0/12, an index of an array, or a schedule's latest run with latest")
	cmd.Flags().IntVar(&rank, "rank", 0, "show only the lines of this rank of a script on several nodes, from 0")
	cmd.Flags().BoolVarP(&follow, "follow", "f", false, "stream logs until the job ends")
	cmd.Flags().BoolVar(&failed, "failed", false, "show only the runs and commands that failed")
	return cmd
}

// discardedLabel marks the heading of a run that is not its task's outcome.
const discardedLabel = ", does not count"

// assemblyStage is the name of the stages that the mesh adds to assemble a result.
const assemblyStage = string(protocol.ConcatStage)

// logPrinter prints log entries.
type logPrinter struct {
	w      io.Writer
	task   string // "" for all tasks
	rank   *int   // nil for all ranks
	failed bool   // only failed runs
	json   bool
	names  render.Names
	note   io.Writer // for messages other than logs

	ofCommands  bool // the job runs commands, so its user has named no stage
	omitsTasks  bool // the job is one script, and a person reads its log
	owesLeftOut bool // the job may still fail, and what it was sent without has not been printed
}

func printLogs(ctx context.Context, c *localapi.Client, job protocol.CID, p logPrinter) error {
	printed, discarded := 0, 0
	show := func(e node.LogEntry) error {
		if !p.wants(e.Task, e.Stage) || p.failed && !hasFailed(e) {
			return nil
		}
		isRoutineAssembly := e.Stage == assemblyStage && e.Log == "" && e.Failed == ""
		if isRoutineAssembly && !p.json && p.task == "" {
			return nil
		}
		if p.failed && e.Discarded {
			discarded++
			return nil
		}
		printed++
		return p.print(e)
	}
	err := c.Logs(ctx, job, show)
	if err == nil && !p.failed {
		err = c.RunningLogs(ctx, job, show)
	}
	if err != nil || printed > 0 {
		return err
	}
	if p.task != "" {
		if _, err := c.Explain(ctx, job, p.task); errors.Is(err, node.ErrUnknownTask) {
			return err
		}
	}
	note := "no task has finished or printed anything yet; follow the running tasks with: meshnode job logs -f " + job.String()
	st, err := c.JobStatus(ctx, job)
	ended := err == nil && st.State.Ended()
	switch {
	case p.task != "" && !p.failed:
		return fmt.Errorf("task %s has no finished run", p.task)
	case ended && st.Executions == 0 && st.Error != "":
		note = "the job ended before a task had finished: " + termtext.Printable(st.Error)
	case len(st.Silent) > 0 && !p.failed:
		note = "no task has finished, and the log of a running one is on a node that is silent; see: meshnode job status " + job.String()
	case discarded > 0:
		note = "only runs that do not count have failed; omit --failed to see them"
	case p.failed:
		note = "no run has failed"
	}
	_, err = fmt.Fprintln(p.note, note)
	return err
}

// hasFailed reports whether a run failed, or one of its commands, or its program under --keep-going.
func hasFailed(e node.LogEntry) bool {
	return e.Failed != "" || e.CommandsFailed > 0 || strings.Contains(e.Log, "\n"+protocol.SkippedMark)
}

// wants reports whether a task passes the filter, which names its stage by number or by name.
func (p logPrinter) wants(task, stage string) bool {
	if p.omitsTasks {
		return task == protocol.Key{}.String() // the other task only assembles the result
	}
	_, index, _ := strings.Cut(task, "/")
	return p.task == "" || p.task == task || p.task == stage+"/"+index
}

// heading names a run. Its worker is the node of the first rank.
func (p logPrinter) heading(task, stage, worker string) string {
	subject := "== task " + task
	switch {
	case p.omitsTasks:
		subject = "== run"
	case stage == assemblyStage:
		subject += " (" + jobquery.StageLabel(protocol.ConcatStage, stage) + ")"
	case !p.ofCommands:
		subject += " (" + termtext.Printable(stage) + ")"
	}
	if p.rank != nil && *p.rank > 0 {
		return fmt.Sprintf("%s, rank %d", subject, *p.rank)
	}
	return subject + " on " + worker
}

func (p logPrinter) print(e node.LogEntry) error {
	e.Log = p.ofRank(e.Log)
	if p.json {
		return render.JSONLine(p.w, e)
	}
	run := p.heading(e.Task, e.Stage, p.names.Of(e.Worker))
	head := run + ", " + render.Duration(e.Took)
	if used := render.Usage(e.PeakMemory, e.CPUTime); used != "" {
		head += ", " + used
	}
	if e.Discarded {
		head += discardedLabel
	}
	switch {
	case e.Running:
		head = run + ", running"
	case e.Failed != "":
		head += ", failed: " + termtext.Printable(e.Failed)
	case e.Interrupted != "":
		head += ", interrupted: " + termtext.Printable(e.Interrupted)
	}
	if _, err := fmt.Fprintln(p.w, head); err != nil {
		return err
	}
	return p.text(e.Log)
}

// text prints part of a log and terminates its last line.
func (p logPrinter) text(text string) error {
	if text != "" && !strings.HasSuffix(text, "\n") {
		text += "\n"
	}
	if _, read := p.w.(*render.TerminalWriter); read && text != "" { // a log line must not pass for a heading
		text = render.Indent(render.LastDrawn(text)) + "\n"
	}
	_, err := io.WriteString(p.w, text)
	return err
}

// followLogs streams the standard error of a job's tasks until the job ends. It prints a heading
// whenever the task changes.
func followLogs(ctx context.Context, c *localapi.Client, job protocol.CID, p logPrinter) error {
	last := ""
	stop := lifetime.Start(ctx, func(ctx context.Context) { enter.NoteOutages(ctx, c, job, enter.Notes(p.note)) })
	st, err := c.FollowLogs(ctx, job, func(part node.LogPart) error {
		part.Text = p.ofRank(part.Text)
		switch {
		case !p.wants(part.Task, part.Stage):
			return nil
		case p.json:
			return render.JSONLine(p.w, part)
		}
		head := p.heading(part.Task, part.Stage, p.names.Of(part.Worker))
		if part.Discarded {
			head += discardedLabel
		}
		by := head
		if part.Ended && part.Failed != "" {
			head += ", failed: " + termtext.Printable(part.Failed)
		}
		if head != last && (part.Text != "" || part.Failed != "") {
			if _, err := fmt.Fprintln(p.w, head); err != nil {
				return err
			}
			last = by
		}
		return p.text(part.Text)
	})
	stop()
	if errors.As(err, new(*clierr.SignalError)) || errors.As(context.Cause(ctx), new(*clierr.SignalError)) {
		return cause.WithHint(err, "the job is still running; cancel it with: meshnode job cancel "+job.String())
	}
	if err != nil {
		return err
	}
	if p.owesLeftOut {
		ended, _ := c.JobStatus(ctx, job) // the log is valid without it
		notice.PrintLeftOut(p.note, overview.LeftOutOfFailed(ended))
	}
	fmt.Fprintln(p.note, "the job", render.JobPredicate(st))
	return nil
}
