package main

import (
	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/cli/batch"
	"github.com/meshnode/meshnode/internal/cli/pathcheck"
	"github.com/meshnode/meshnode/protocol"
)

func newJobShell(a *app) *cobra.Command {
	var o batch.ShellOptions
	cmd := a.define(command{
		use:   "shell JOB [TASK] [-- COMMAND]",
		short: "Debug a task in a local copy of its directory",
		details: `Shell rebuilds the directory and environment with which a task of meshnode submit or
meshnode each started, and runs $SHELL or COMMAND there. $MESHNODE_COMMAND is the task's
command. TASK is an array index, the number of a command, or STAGE/INDEX as in job logs.
The default is the first task.

The job's files and variables act with your rights, so use it only for jobs that you trust.`,
		example: `meshnode job shell JOB 17
meshnode job shell JOB 0/16 -- sh -c 'sh -xc "$MESHNODE_COMMAND"'`,
		args: atLeast(1, "a job"),
		run: func(x *invocation) error {
			if dash := x.cmd.ArgsLenAtDash(); dash >= 0 {
				x.args, o.Command = x.args[:dash], x.args[dash:]
			}
			if len(x.args) < 1 || len(x.args) > 2 {
				return x.usagef("job shell takes a job and a task, and a command only after --")
			}
			if o.Task = firstOr(x.args[1:], "0/0"); o.Out != "" {
				return pathcheck.IsNew(o.Out)
			}
			return nil
		},
		onNode: onJob(func(x *invocation, job protocol.CID) error { return batch.Shell(x.ctx, x.node, job, o, x.stderr) }),
	})
	cmd.Flags().StringVarP(&o.Out, "out", "o", "", "build the task in this new directory and keep it (default: a temporary one)")
	return cmd
}
