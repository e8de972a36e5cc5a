package main

import (
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/cli/advice"
	"github.com/meshnode/meshnode/internal/cli/clierr"
	"github.com/meshnode/meshnode/internal/cli/render"
	"github.com/meshnode/meshnode/internal/cli/resolve"
	"github.com/meshnode/meshnode/internal/cli/result"
	"github.com/meshnode/meshnode/internal/cli/submit"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

func newJob(a *app) *cobra.Command {
	return a.define(command{
		use:   "job",
		short: "List, inspect, cancel and remove jobs, and get their results",
		details: `These commands work from any node, even if the submitter is offline. JOB is a job's ID, a
prefix of the ID, or its name (--name), as long as it matches only one job.`,
		example: `meshnode job ls
meshnode job wait JOB
meshnode job result JOB --out counts.txt
meshnode job explain JOB`,
		subcommands: []*cobra.Command{
			newJobList(a), newJobStatus(a), newJobWait(a), newJobResult(a), newJobLogs(a), newJobCounters(a),
			newJobExplain(a), newJobCancel(a), newJobRemove(a), newJobRetry(a), newJobShell(a),
		},
	})
}

// onJob resolves the first argument of a command to a job.
func onJob(run func(*invocation, protocol.CID) error) func(*invocation) error {
	return func(x *invocation) error {
		job, err := x.job(x.args[0])
		if err != nil {
			return err
		}
		return run(x, job)
	}
}

// job resolves a job's name or ID.
func (x *invocation) job(text string) (protocol.CID, error) {
	job, err := resolve.Job(x.ctx, x.node, text)
	if err != nil {
		return "", clierr.WithHint(err, "list the jobs with: "+x.Command()+" job ls")
	}
	return job, nil
}

func newJobWait(a *app) *cobra.Command {
	return a.define(command{
		use:   "wait JOB",
		short: "Wait for a job to finish",
		details: `The exit status is 1 if the job failed or was cancelled, or if a command of meshnode submit
or each failed. Ctrl-C stops waiting and leaves the job running.`,
		example: "meshnode job wait JOB\nmeshnode job wait JOB && meshnode job result JOB",
		args:    exactly(1, "one job"),
		json:    true,
		onNode: onJob(func(x *invocation, job protocol.CID) error {
			st, err := submit.Wait(x.ctx, x.node, job, os.Stderr)
			if err == nil {
				err = advice.CommandsError(st)
			}
			if errors.As(err, new(*clierr.SignalError)) {
				return clierr.WithHint(err, "the job is still running; wait again with: "+x.Command()+" job wait "+job.String())
			}
			if x.json && st.Job.Defined() {
				return errors.Join(err, render.JSON(x.out, st))
			}
			return err
		}),
	})
}

func newJobResult(a *app) *cobra.Command {
	var out result.Output
	cmd := a.define(command{
		use:   "result JOB",
		short: "Print or save a job's result",
		details: `An --out file is replaced only once the whole result has arrived. A provisional result,
which is not fully replicated yet, comes with a warning.

For a job of meshnode submit or each, the result is the commands' output in order. While
the job runs, it is the output of those that have finished. The exit status is 1 if any
command failed or is unfinished.`,
		example: `meshnode job result JOB
meshnode job result JOB --out counts.txt
meshnode job result JOB --parts --out counts
# For a job of each, also save the files that its commands returned.
meshnode job result JOB --files thumbnails`,
		args:     exactly(1, "one job"),
		verbatim: true,
		run: func(x *invocation) error {
			switch {
			case out.Parts && out.Path == "":
				return x.usagef("--parts creates a folder: name it with --out")
			case out.Force && out.Files == "":
				return x.usagef("--force applies only to --files")
			}
			return out.Check()
		},
		onNode: onJob(func(x *invocation, job protocol.CID) error { return out.Fetch(x.ctx, x.node, job, x.out, os.Stderr) }),
	})
	cmd.Flags().StringVarP(&out.Path, "out", "o", "", "file for the result, local or mesh:/PATH; with --parts, a new folder")
	cmd.Flags().BoolVar(&out.Parts, "parts", false, "write one file per partition: part-00000, part-00001, ...")
	cmd.Flags().BoolVar(&out.Partial, "partial", false, "for a failed or cancelled job, output the tasks that finished")
	cmd.Flags().StringVar(&out.Files, "files", "", "directory for the files that commands returned (--return)")
	cmd.Flags().BoolVar(&out.Force, "force", false, "with --files: replace existing files")
	return cmd
}

func newJobCancel(a *app) *cobra.Command {
	return a.define(command{
		use:   "cancel JOB",
		short: "Cancel a job",
		details: `The job's submitter and any admin may cancel it. A job with a final result is not
affected.`,
		example: "meshnode job cancel JOB",
		args:    exactly(1, "one job"),
		onNode: onJob(func(x *invocation, job protocol.CID) error {
			err := x.node.Cancel(x.ctx, job)
			if errors.Is(err, node.ErrEnded) {
				return clierr.WithHint(err, "see how it ended with: "+x.Command()+" job status "+job.String())
			}
			if err != nil {
				return err
			}
			fmt.Fprintln(os.Stderr, "cancelled")
			return nil
		}),
	})
}
