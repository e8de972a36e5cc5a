package main

import (
	"context"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/cli/node/config"
	"github.com/meshnode/meshnode/internal/cli/node/daemon"
)

// backgroundFlags adds the flags for a node that is detached or a service.
func (o *startOptions) backgroundFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.DurationVar(&o.startTimeout, "start-timeout", daemon.DefaultStartTimeout, "how long to wait for a node in the background to become ready")
	f.StringVar(&o.LogFile, "log-file", "", "write the log to this file, and rotate it (default with --detach: "+daemon.LogName+" in the node's directory)")
}

// startDetached starts the node in the background with the given flags of start. The token travels
// through a pipe, so it is not in the process list for as long as the node runs.
func (o *startOptions) startDetached(ctx context.Context, home config.Home, given config.Arguments, banner *os.File) error {
	dir, err := home.Path()
	if err != nil {
		return err
	}
	args := append([]string{"start"}, given.Without("detach", "join", "join-file").Strings()...)
	if given.Has("join", "join-file") {
		args = append(args, "--join=-")
	}
	if o.LogFile == "" {
		args = append(args, "--log-file="+filepath.Join(dir, daemon.LogName))
	}
	return daemon.Detach(ctx, args, o.Config.Join, banner, o.startTimeout)
}

// givenFlags returns the flags on this process's command line.
func givenFlags(cmd *cobra.Command) (config.Arguments, error) {
	return config.ParseArguments(cmd.Flags(), os.Args[1:])
}
