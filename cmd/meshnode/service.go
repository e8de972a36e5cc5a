package main

import (
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/cli/node/config"
	"github.com/meshnode/meshnode/internal/cli/node/daemon"
	"github.com/meshnode/meshnode/internal/cli/node/service"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
)

func newService(a *app) *cobra.Command {
	return a.define(command{
		use:   "service",
		short: "Start this node at boot or login",
		details: `The service uses systemd on Linux and launchd on macOS. It restarts the node after a crash.
To keep a server of your own running on the mesh, use meshnode submit --replicas instead.`,
		example:     "meshnode service install --sandbox\nmeshnode service status\nmeshnode service uninstall",
		subcommands: []*cobra.Command{newServiceInstall(a), newServiceStatus(a), newServiceUninstall(a)},
	})
}

// installOptions are the flags of service install.
type installOptions struct {
	startOptions
	system, print bool
}

func newServiceInstall(a *app) *cobra.Command {
	o := &installOptions{}
	cmd := a.define(command{
		use:   "install",
		short: "Install the service and start it",
		details: `The service runs this program as you, with your current PATH and the flags of meshnode
start that you pass here. It allows native commands only if you ask for that. A token is
used once and is not stored. Installing again replaces the flags and restarts the node.`,
		example: `meshnode service install --sandbox --when-idle
# Join a mesh, and start at boot. The command calls sudo itself.
meshnode service install --system --join TOKEN
# Show the unit without installing it.
meshnode service install --print`,
		flagGroups: nodeGroups("system print"),
		run:        o.run,
	})
	o.addFlags(cmd)
	f := cmd.Flags()
	f.BoolVar(&o.system, "system", false, "install a system service, which does not depend on your login")
	f.BoolVar(&o.print, "print", false, "print the service's file instead of installing it")
	config.MarkCommandLineOnly(f, "system")
	config.MarkCommandLineOnly(f, "print")
	return cmd
}

func (o *installOptions) run(x *invocation) error {
	if os.Getuid() == 0 && os.Getenv("SUDO_USER") != "" && x.Dir == "" {
		return cause.WithHint(errors.New("under sudo, the node would run as root and with root's PATH"),
			"repeat the command without sudo, which --system calls when it needs to; to run the node as root, pass --dir")
	}
	given, err := givenFlags(x.cmd)
	if err == nil {
		given, err = given.Without("system", "print").Absolute()
	}
	if err == nil {
		err = x.usage(o.check(x))
	}
	if err != nil {
		return err
	}
	settings, err := readSettings(x)
	if err != nil {
		return err
	}
	if err := o.applySettings(x, settings); err != nil {
		return err
	}
	host, dir, err := serviceHost(x.app)
	if err != nil {
		return err
	}
	s, err := service.New(host, dir, o.system)
	if err != nil {
		return err
	}
	s = s.InAvailableDomain(x.ctx)
	command, err := service.NewCommand(given.Without("dir", "join", "join-file", "start-timeout").Strings(), o.StopTimeout)
	if err != nil {
		return err
	}
	for _, name := range command.Withheld {
		fmt.Fprintf(x.stderr, "warning: %s holds credentials, so it is not copied to the service's definition, which every user can read; "+
			"set it there as the manual's chapter on networks shows\n", name)
	}
	if o.print {
		text, err := s.Definition(command)
		if err == nil {
			_, err = x.out.Write(text)
		}
		return err
	}
	var join func() error
	if given.Has("join", "join-file") {
		if err := o.readToken(x); err != nil {
			return err
		}
		join = func() error { return o.joinOnce(x, given) }
	}
	if err := s.Install(x.ctx, command, o.startTimeout, join); err != nil {
		return err
	}
	fmt.Fprintf(x.out, "installed %s; %s\n", s, daemon.CommandsText(&o.Config))
	return printServiceStatus(x, s)
}

// joinOnce runs the node until it has joined, so that the service needs no token.
func (o *installOptions) joinOnce(x *invocation, given config.Arguments) error {
	if err := o.startDetached(x.ctx, x.Home, given, nil); err != nil {
		return err
	}
	_, err := daemon.Stop(x.ctx, x.Home)
	return err
}

func newServiceStatus(a *app) *cobra.Command {
	return a.define(command{
		use:     "status",
		short:   "Show whether the service is running",
		details: `The exit status is 1 if it is not installed or not running.`,
		example: "meshnode service status\nmeshnode service status --json",
		json:    true,
		run: func(x *invocation) error {
			s, err := installedService(a)
			if err != nil {
				return err
			}
			return printServiceStatus(x, s)
		},
	})
}

// printServiceStatus prints the state of a service, and fails if it is not running.
func printServiceStatus(x *invocation, s *service.Service) error {
	st, err := s.Status(x.ctx)
	switch {
	case err != nil:
	case x.json:
		err = render.JSON(x.out, st)
	default:
		err = serviceTable(x.out, s, st)
	}
	if err == nil && !st.Running {
		return cause.WithHint(errors.New("the service is not running"), "start it with: "+s.StartCommand())
	}
	return err
}

func serviceTable(w io.Writer, s *service.Service, st service.Status) error {
	runs := "from boot"
	switch {
	case st.NeedsLogin && st.Manager == daemon.Systemd:
		runs = "only while you are logged in; to run it from boot, enable lingering: loginctl enable-linger"
	case st.NeedsLogin:
		runs = "only while you are logged in; to run it from boot, install it with --system instead"
	}
	return render.Table(w, [][]string{{"state", st.State}, {"runs", runs}, {"file", st.File}, {"log", s.LogCommand()}})
}

func newServiceUninstall(a *app) *cobra.Command {
	return a.define(command{
		use:     "uninstall",
		short:   "Stop the service and remove it",
		details: `The node keeps its data and its membership, so you can start it again.`,
		example: "meshnode service uninstall",
		run: func(x *invocation) error {
			s, err := installedService(a)
			if err == nil {
				err = s.Uninstall(x.ctx)
			}
			if err == nil {
				_, err = fmt.Fprintln(x.out, "removed", s)
			}
			return err
		},
	})
}

// serviceHost returns this machine and the node's directory.
func serviceHost(a *app) (service.Host, string, error) {
	host, err := service.ThisHost()
	if err != nil {
		return host, "", fmt.Errorf("finding where services are installed: %w", err)
	}
	dir, err := a.Path()
	return host, dir, err
}

func installedService(a *app) (*service.Service, error) {
	host, dir, err := serviceHost(a)
	if err != nil {
		return nil, err
	}
	s, err := service.Find(host, dir)
	if s == nil && err == nil {
		err = cause.WithHint(errors.New("no service is installed for the node in "+dir), "install one with: meshnode service install")
	}
	return s, err
}
