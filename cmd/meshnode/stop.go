package main

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/cli/node/daemon"
	"github.com/meshnode/meshnode/internal/server/localapi"
)

func newStop(a *app) *cobra.Command {
	return a.define(command{
		use:   "stop",
		short: "Stop this node",
		details: `As after Ctrl-C, the node hands back its tasks and briefly copies the data that no other
node has. Scripts get no more of their --grace than the node's --stop-timeout, and the
command names the tasks that it ends. It returns when the node's process has exited, and
fails if no node is running.

To move all data away first, use meshnode drain. To upgrade, use meshnode restart.`,
		example: "meshnode stop\nmeshnode --dir /tmp/b stop",
		run: func(x *invocation) error {
			p, err := daemon.Stop(x.ctx, x.Home)
			if errors.As(err, new(*localapi.NotRunningError)) {
				return cause.WithHint(err, "there is nothing to stop; a node in another directory needs --dir")
			} else if err != nil {
				return err
			}
			fmt.Fprint(x.stderr, p.Report)
			if p.Error != "" {
				return cause.WithHint(errors.New("the node exited with an error: "+p.Error), "see what is wrong with: meshnode doctor")
			}
			return x.println("the node has stopped" + restartText(x.app, p.Supervisor))
		},
	})
}

// restartText explains when a service manager will start a stopped node again.
func restartText(a *app, s *daemon.Supervisor) string {
	switch {
	case s == nil:
		return ""
	case !s.Installed:
		return fmt.Sprintf(", but %s may restart it\nto keep it stopped, run: %s", s.Manager, s.StopCommand())
	}
	when := "boot or login"
	if s.System {
		when = "boot"
	}
	return fmt.Sprintf(", but %s starts it again at the next %s\nto start it now, run: %s\nto keep it stopped, run: %s service uninstall",
		s.Manager, when, s.StartCommand(), a.Command())
}
