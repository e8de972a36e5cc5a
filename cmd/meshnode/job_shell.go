package main

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/cli/batch"
	"github.com/meshnode/meshnode/internal/cli/clierr"
	"github.com/meshnode/meshnode/internal/cli/pathcheck"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/protocol"
)

func newJobShell(a *app) *cobra.Command {
	var o batch.ShellOptions
	cmd := &cobra.Command{
		Use:   "shell JOB [TASK] [-- COMMAND]",
		Short: "Debug a task in a local copy of its directory",
		Long: `Debug a task in a local copy of its directory.

Shell rebuilds the directory and environment with which a task of meshnode submit or
meshnode each started, and runs $SHELL or COMMAND there. $MESHNODE_COMMAND is the task's
command. TASK is an array index, the number of a command, or STAGE/INDEX as in job logs.
The default is the first task.

The job's files and variables act with your rights, so use it only for jobs that you trust.`,
		Example: `meshnode job shell JOB 17
meshnode job shell JOB 0/16 -- sh -c 'sh -xc "$MESHNODE_COMMAND"'`,
		Args: atLeast(1, "a job"),
	}
	shell := withJob(a, func(ctx context.Context, c *localapi.Client, job protocol.CID) error {
		return batch.Shell(ctx, c, job, o, cmd.ErrOrStderr())
	})
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if dash := cmd.ArgsLenAtDash(); dash >= 0 {
			args, o.Command = args[:dash], args[dash:]
		}
		if len(args) < 1 || len(args) > 2 {
			return clierr.Usage(cmd, errors.New("job shell takes a job and a task, and a command only after --"))
		}
		if o.Task = firstOr(args[1:], "0/0"); o.Out != "" {
			if err := pathcheck.IsNew(o.Out); err != nil {
				return err
			}
		}
		return shell(cmd, args)
	}
	cmd.Flags().StringVarP(&o.Out, "out", "o", "", "build the task in this new directory and keep it (default: a temporary one)")
	return cmd
}
