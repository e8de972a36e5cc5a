package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/cli/clierr"
	"github.com/meshnode/meshnode/internal/cli/render"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

func newJobLogs(a *app) *cobra.Command {
	var task string
	var follow, failed, asJSON bool
	cmd := &cobra.Command{
		Use:   "logs JOB",
		Short: "Print the standard error of a job's tasks",
		Long: `Print the standard error of a job's tasks.

Each finished run is printed in task order, including failed runs. With --follow, the logs
of running tasks are streamed until the job ends. With --json, each entry is one line.
The log of a job of meshnode submit also has its standard output.`,
		Example: "meshnode job logs JOB\nmeshnode job logs JOB --task 0/12\nmeshnode job logs JOB --failed\nmeshnode job logs -f JOB                # Ctrl-C leaves the job running.",
		Args:    exactly(1, "one job"),
	}
	print := withJob(a, func(ctx context.Context, c *localapi.Client, job protocol.CID) error {
		p := logPrinter{w: cmd.OutOrStdout(), note: cmd.ErrOrStderr(), task: task, failed: failed, json: asJSON}
		if follow {
			return followLogs(ctx, c, job, p)
		}
		return printLogs(ctx, c, job, p)
	})
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if task != "" && !taskPattern.MatchString(task) {
			return clierr.Usage(cmd, fmt.Errorf("--task must be STAGE/INDEX, such as 0/12, not %q", task))
		}
		if failed && follow {
			return clierr.Usage(cmd, errors.New("--failed shows finished runs, so it cannot be combined with --follow"))
		}
		return print(cmd, args)
	}
	cmd.Flags().StringVar(&task, "task", "", "show only this task: STAGE/INDEX, such as 0/12")
	cmd.Flags().BoolVarP(&follow, "follow", "f", false, "stream logs until the job ends")
	cmd.Flags().BoolVar(&failed, "failed", false, "show only the runs and commands that failed")
	jsonFlag(cmd, &asJSON)
	return cmd
}

// logPrinter prints log entries.
type logPrinter struct {
	w      io.Writer
	task   string // "" for all tasks
	failed bool   // only failed runs
	json   bool
	names  render.Names
	note   io.Writer // for messages other than logs
}

func printLogs(ctx context.Context, c *localapi.Client, job protocol.CID, p logPrinter) error {
	peers, _, err := c.AllPeers(ctx)
	if err != nil {
		return err
	}
	p.names = render.NamesOf(peers)
	printed := 0
	err = c.Logs(ctx, job, func(e node.LogEntry) error {
		if !p.wants(e.Task, e.Stage) || p.failed && !hasFailed(e) {
			return nil
		}
		printed++
		return p.print(e)
	})
	if err != nil || printed > 0 {
		return err
	}
	if p.task != "" {
		if _, err := c.Explain(ctx, job, p.task); errors.Is(err, node.ErrUnknownTask) {
			return err
		}
	}
	note := "no task has finished yet; follow the running tasks with: meshnode job logs -f " + job.String()
	switch st, err := c.JobStatus(ctx, job); {
	case p.task != "" && !p.failed:
		return fmt.Errorf("task %s has no finished run", p.task)
	case err == nil && st.State.Ended() && st.Executions == 0 && st.Error != "":
		note = "the job ended before a task had finished: " + render.Printable(st.Error)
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
	_, index, _ := strings.Cut(task, "/")
	return p.task == "" || p.task == task || p.task == stage+"/"+index
}

func (p logPrinter) print(e node.LogEntry) error {
	if p.json {
		return render.JSONLine(p.w, e)
	}
	head := fmt.Sprintf("== task %s (%s) on %s, %s", e.Task, render.Printable(e.Stage), p.names.Of(e.Worker), render.Duration(e.Took))
	if e.Failed != "" {
		head += ", failed: " + render.Printable(e.Failed)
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
		text = render.Indent(text) + "\n"
	}
	_, err := io.WriteString(p.w, text)
	return err
}
