package main

import (
	"context"
	"os"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/cli/batch"
	"github.com/meshnode/meshnode/internal/cli/flagvalue"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/protocol"
)

func newJobRetry(a *app) *cobra.Command {
	var o batch.RetryOptions
	var resume bool
	cmd := &cobra.Command{
		Use:   "retry JOB [SCRIPT]",
		Short: "Rerun the failed commands of a job",
		Long: `Rerun the failed commands of a job.

JOB is an ended job of meshnode submit or meshnode each. Retry submits a new job with the
commands that failed or have no result, and prints its ID. The result of the new job is
complete: it includes the commands that had succeeded.

The commands get the files that were sent originally. SCRIPT is a fixed version of the
job's script. Scripts continue from their checkpoints, unless you replace a file.`,
		Example: `meshnode job logs --failed JOB
meshnode job result "$(meshnode job retry --wait JOB fixed.sh)"
meshnode job retry JOB --file config.yaml --timeout 2h`,
		Args: between(1, 2, "a job and optionally a script"),
	}
	retry := withJob(a, func(ctx context.Context, c *localapi.Client, job protocol.CID) error {
		return batch.Retry(ctx, c, job, o, cmd.OutOrStdout(), os.Stderr)
	})
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		o.Script = firstOr(args[1:], "")
		if cmd.Flags().Changed("resume") {
			o.Spec.Resume = &resume
		}
		return retry(cmd, args)
	}
	f := cmd.Flags()
	f.StringArrayVar(&o.Files, "file", nil, "send the current version of this file of the job; may be repeated")
	f.StringArrayVar(&o.After, "after", nil, "wait for this job instead of the original dependencies; may be repeated")
	f.Var((*flagvalue.Seconds)(&o.Spec.Timeout), "timeout", "new time limit of one command")
	f.Var((*flagvalue.Size)(&o.Spec.Memory), "memory", "new memory reservation and limit of one command")
	f.BoolVar(&resume, "resume", false, "continue from the checkpoints even if a file is replaced; =false starts over")
	f.BoolVar(&o.Wait, "wait", false, "wait for the new job, as job wait does")
	jsonFlag(cmd, &o.JSON)
	return cmd
}
