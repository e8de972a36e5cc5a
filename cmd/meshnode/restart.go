package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/cli/node/daemon"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
)

func newRestart(a *app) *cobra.Command {
	var now bool
	cmd := a.define(command{
		use:   "restart",
		short: "Restart this node, and keep its scripts running",
		details: `The node switches to the program that runs this command, and reads config.yaml again. It
keeps its process ID and the flags that it does not save, also as a service. Scripts and
replicas go on, but connections to their ports and sessions in them close. If the new
program cannot start, the node keeps its previous program and settings.

Other work has five seconds to end. If some remains, such as a rank, a shell or a script
with a mount, the command names it and changes nothing. With --now, that work is stopped
as by meshnode stop.`,
		example: "# After you have replaced the program:\nmeshnode restart",
		json:    true,
		onNode: func(x *invocation) error {
			r, err := daemon.Restart(x.ctx, x.Home, x.node, now)
			if err != nil {
				return err
			}
			if x.json {
				err = render.JSON(x.out, r)
			} else if r.Began {
				err = printRestart(x, r)
			}
			return cmp.Or(err, restartError(x, r))
		},
	})
	cmd.Flags().BoolVar(&now, "now", false, "stop the work that cannot be kept")
	return cmd
}

func printRestart(x *invocation, r daemon.Restarted) error {
	var text strings.Builder
	for _, line := range daemon.DescribeWork(r.Ended, true) {
		fmt.Fprintln(&text, "stopped", line)
	}
	for _, line := range daemon.DescribeWork(r.Kept, false) {
		fmt.Fprintln(&text, "kept", line)
	}
	if r.Failure != "" {
		return x.printf("%s", &text)
	}
	if program, _ := os.Executable(); r.Before.Supervisor != nil && program != r.Before.Program {
		fmt.Fprintf(x.stderr, "meshnode: warning: the node ran %s before, which %s may start again; to change that, run: %s service install\n",
			termtext.Printable(r.Before.Program), r.Before.Supervisor.Manager, x.Command())
	}
	return x.printf("%sthe node has restarted, and runs version %s\n", &text, termtext.Printable(r.Version))
}

// restartError returns the error for a restart that has not begun, has fallen back, or has lost scripts.
func restartError(x *invocation, r daemon.Restarted) error {
	const indent = "\n  "
	switch {
	case !r.Began:
		work := strings.Join(daemon.DescribeWork(r.Ended, true), indent)
		return cause.WithHint(errors.New("the node has not restarted, because that would stop:"+indent+work),
			"wait for that work, or stop it with: "+x.Command()+" restart --now")
	case r.Failure != "":
		text := "the node has returned to its previous program and settings, because the restart failed: " + termtext.Printable(r.Failure)
		if len(r.Lost) > 0 {
			text += "\nit could not keep:" + indent + strings.Join(daemon.DescribeWork(r.Lost, true), indent)
		}
		return cause.WithHint(errors.New(text), "config.yaml is unchanged; repeat the command once that is resolved")
	case len(r.Lost) > 0:
		work := strings.Join(daemon.DescribeWork(r.Lost, true), indent)
		return cause.WithHint(errors.New("the node has restarted, but could not keep:"+indent+work),
			"scripts whose jobs are open start again, from their checkpoints if they have any")
	}
	return nil
}
