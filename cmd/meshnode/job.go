package main

import (
	"context"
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
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

func newJob(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "job",
		Short: "List, inspect, cancel and remove jobs, and get their results",
		Long: `List, inspect, cancel and remove jobs, and get their results.

These commands work from any node, even if the submitter is offline. JOB is a job's ID, a
prefix of the ID, or its name (--name), as long as it matches only one job.`,
		Example: `meshnode job ls
meshnode job wait JOB
meshnode job result JOB --out counts.txt
meshnode job explain JOB`,
	}
	cmd.AddCommand(newJobList(a), newJobStatus(a), newJobWait(a), markVerbatim(newJobResult(a)), newJobLogs(a), newJobCounters(a), newJobExplain(a), newJobCancel(a))
	cmd.AddCommand(newJobRemove(a), newJobRetry(a), newJobShell(a))
	group(cmd)
	return cmd
}

// jobCall is the body of a command whose argument is a job.
type jobCall func(ctx context.Context, c *localapi.Client, job protocol.CID) error

// withJob resolves the job argument and runs call with the running node.
func withJob(a *app, call jobCall) func(*cobra.Command, []string) error {
	return a.withNode(func(cmd *cobra.Command, args []string, c *localapi.Client) error {
		job, err := resolve.Job(cmd.Context(), c, args[0])
		if err != nil {
			return clierr.WithHint(err, "list the jobs with: "+a.Command()+" job ls")
		}
		return call(cmd.Context(), c, job)
	})
}

func newJobWait(a *app) *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "wait JOB",
		Short: "Wait for a job to finish",
		Long: `Wait for a job to finish.

The exit status is 1 if the job failed or was cancelled, or if a command of meshnode submit
or each failed. Ctrl-C stops waiting and leaves the job running.`,
		Example: "meshnode job wait JOB\nmeshnode job wait JOB && meshnode job result JOB",
		Args:    exactly(1, "one job"),
	}
	cmd.RunE = withJob(a, func(ctx context.Context, c *localapi.Client, job protocol.CID) error {
		st, err := submit.Wait(ctx, c, job, os.Stderr)
		if err == nil {
			err = advice.CommandsError(st)
		}
		var signal *clierr.SignalError
		if errors.As(err, &signal) {
			return clierr.WithHint(err, "the job is still running; wait again with: "+a.Command()+" job wait "+job.String())
		}
		if asJSON && st.Job.Defined() {
			return errors.Join(err, render.JSON(cmd.OutOrStdout(), st))
		}
		return err
	})
	jsonFlag(cmd, &asJSON)
	return cmd
}

func newJobResult(a *app) *cobra.Command {
	var out result.Output
	cmd := &cobra.Command{
		Use:   "result JOB",
		Short: "Print or save a job's result",
		Long: `Print or save a job's result.

An --out file is replaced only once the whole result has arrived. A provisional result,
which is not fully replicated yet, comes with a warning.

For a job of meshnode submit or each, the result is the commands' output in order. While
the job runs, it is the output of those that have finished. The exit status is 1 if any
command failed or is unfinished.`,
		Example: `meshnode job result JOB
meshnode job result JOB --out counts.txt
meshnode job result JOB --parts --out counts
# For a job of each, also save the files that its commands returned.
meshnode job result JOB --files thumbnails`,
		Args: exactly(1, "one job"),
	}
	collect := withJob(a, func(ctx context.Context, c *localapi.Client, job protocol.CID) error {
		return out.Fetch(ctx, c, job, cmd.OutOrStdout(), os.Stderr)
	})
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if out.Parts && out.Path == "" {
			return clierr.Usage(cmd, errors.New("--parts creates a folder: name it with --out"))
		}
		if out.Force && out.Files == "" {
			return clierr.Usage(cmd, errors.New("--force applies only to --files"))
		}
		if err := out.Check(); err != nil {
			return err
		}
		return collect(cmd, args)
	}
	cmd.Flags().StringVarP(&out.Path, "out", "o", "", "file for the result, local or mesh:/PATH; with --parts, a new folder")
	cmd.Flags().BoolVar(&out.Parts, "parts", false, "write one file per partition: part-00000, part-00001, ...")
	cmd.Flags().BoolVar(&out.Partial, "partial", false, "for a failed or cancelled job, output the tasks that finished")
	cmd.Flags().StringVar(&out.Files, "files", "", "directory for the files that commands returned (--return)")
	cmd.Flags().BoolVar(&out.Force, "force", false, "with --files: replace existing files")
	return cmd
}

func newJobCancel(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "cancel JOB",
		Short: "Cancel a job",
		Long: `Cancel a job.

The job's submitter and any admin may cancel it. A job with a final result is not
affected.`,
		Example: "meshnode job cancel JOB",
		Args:    exactly(1, "one job"),
	}
	cmd.RunE = withJob(a, func(ctx context.Context, c *localapi.Client, job protocol.CID) error {
		err := c.Cancel(ctx, job)
		if errors.Is(err, node.ErrEnded) {
			return clierr.WithHint(err, "see how it ended with: "+a.Command()+" job status "+job.String())
		}
		if err != nil {
			return err
		}
		fmt.Fprintln(os.Stderr, "cancelled")
		return nil
	})
	return cmd
}
