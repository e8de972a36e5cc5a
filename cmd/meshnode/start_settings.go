package main

import (
	"cmp"
	"errors"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/cli/node/config"
	"github.com/meshnode/meshnode/internal/cli/node/nodefile"
	"github.com/meshnode/meshnode/internal/feature/doctor/idle"
	"github.com/meshnode/meshnode/internal/feature/tree/taskmount"
)

// load completes o from config.yaml and reads the token. A start, a restart and the check before a restart all call
// it. In a restart the file overrides the saved flags, and nothing is saved.
func (o *startOptions) load(x *invocation, isRestart bool) error {
	given, err := givenFlags(x.cmd)
	if err != nil {
		return err
	}
	settings, err := readSettings(x)
	if err != nil {
		return err
	}
	if isRestart {
		given = settings.Unsaved(given)
		if err := o.parseAgain(x.cmd, given.Strings()); err != nil {
			return err
		}
	} else {
		o.Settings = settings
	}
	if err := o.applySettings(x, settings); err != nil {
		return err
	}

	o.Given = given
	o.Effective = slices.Concat(given, settings.Applied()).Without("join", "join-file").Strings()
	return o.readToken(x)
}

// loadPrevious replaces load after a restart has fallen back. It does not read config.yaml, which may be the cause.
func (o *startOptions) loadPrevious(x *invocation, settings []string) error {
	given, err := givenFlags(x.cmd)
	if err != nil {
		return err
	}
	if err := o.parseAgain(x.cmd, settings); err != nil {
		return err
	}
	o.Given = given
	o.Effective = settings
	return o.complete(x)
}

// parseAgain resets o, and parses args in place of the command line.
func (o *startOptions) parseAgain(cmd *cobra.Command, args []string) error {
	*o = startOptions{}
	cmd.ResetFlags()
	cmd.InitDefaultHelpFlag()
	o.addStartFlags(cmd)
	return cmd.ParseFlags(args)
}

// readSettings reads the node's configuration file.
func readSettings(x *invocation) (*config.Settings, error) {
	dir, err := x.Path()
	if err != nil {
		return nil, err
	}
	settings, err := config.ReadSettings(dir, x.cmd.LocalNonPersistentFlags())
	return settings, settingsError(x, err)
}

// applySettings fills in the flags that were not given.
func (o *startOptions) applySettings(x *invocation, settings *config.Settings) error {
	err := settings.Apply(x.cmd.LocalNonPersistentFlags(), func() error {
		return cmp.Or(checkLocations(x.cmd, nil), o.check(x))
	})
	if err != nil {
		return settingsError(x, err)
	}
	return o.complete(x)
}

// complete derives the rest of the node's configuration from the flags.
func (o *startOptions) complete(x *invocation) error {
	if !x.changed("portable") && os.Getenv(config.NoBatteryVariable) == "" {
		o.HasBattery = idle.HasBattery(x.ctx)
		o.Config.Portable = o.HasBattery
	}
	o.Config.Mounts = taskmount.New
	return x.usage(o.sandbox.apply(&o.Config))
}

// settingsError makes a mistake in the file a usage error, which keeps a service manager from restarting the node in
// a loop. It returns other errors unchanged.
func settingsError(x *invocation, err error) error {
	if !errors.As(err, new(*nodefile.Error)) {
		return err
	}
	return cause.WithHint(x.usage(err), "fix that line, or remove it to use the default; the keys are the flags in: meshnode start --help")
}
