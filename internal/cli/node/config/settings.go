package config

import (
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/meshnode/meshnode/internal/cli/node/nodefile"
)

// settingsFile is the file in the node's directory that stores flags of start.
const settingsFile = "config.yaml"

// NoBatteryVariable names the environment variable that keeps start from looking for a battery. Unlike the
// flag --portable=false, it reaches every node of a test or benchmark, and earlier releases ignore it.
const NoBatteryVariable = "MESHNODE_NO_BATTERY"

// SavedFlags returns the flags that are saved automatically. It must never include a flag that grants a
// right or opens another way in.
func SavedFlags() []string {
	return []string{
		"name", "region", "listen", "announce", "slots", "task-memory", "task-disk", "label", "resource", "store-quota", "spread-above",
		"no-access", "no-nat", "no-relay", "when-idle", "portable",
	}
}

// Settings is a node's configuration file, with the flags to save once the node is up.
type Settings struct {
	file    *nodefile.File
	changed []nodefile.Setting
	applied Arguments
}

// ReadSettings reads the configuration file in dir. A mistake in the file is a *nodefile.Error.
func ReadSettings(dir string, flags *pflag.FlagSet) (*Settings, error) {
	var known []string
	flags.VisitAll(func(f *pflag.Flag) {
		if IsSetting(f) {
			known = append(known, f.Name)
		}
	})
	file, err := nodefile.Read(filepath.Join(dir, settingsFile), known)
	if err != nil {
		return nil, err
	}
	return &Settings{file: file}, nil
}

// Unsaved returns args without the saved flags for which the file has a line. A restart takes those from the file.
func (s *Settings) Unsaved(args Arguments) Arguments {
	for _, setting := range s.file.Settings {
		if slices.Contains(SavedFlags(), setting.Name) {
			args = args.Without(setting.Name)
		}
	}
	return args
}

// Applied returns the flags that Apply has set.
func (s *Settings) Applied() Arguments { return s.applied }

// listValue is the value of a flag that may be repeated.
type listValue interface{ GetSlice() []string }

// Apply sets the flags that were not given on the command line. It calls check after each one, so that an error can
// name its line. A mistake in the file is a *nodefile.Error.
func (s *Settings) Apply(flags *pflag.FlagSet, check func() error) error {
	flags.VisitAll(func(f *pflag.Flag) {
		if f.Changed && slices.Contains(SavedFlags(), f.Name) {
			s.changed = append(s.changed, settingOf(f))
		}
	})

	for _, setting := range s.file.Settings {
		f := flags.Lookup(setting.Name)
		if f.Changed {
			continue // the command line wins
		}
		if _, list := f.Value.(listValue); setting.List && !list {
			return s.file.SettingError(setting, fmt.Errorf("%s takes one value, not a list", setting.Name))
		}
		for _, value := range setting.Values {
			if err := flags.Set(setting.Name, value); err != nil {
				return s.file.SettingError(setting, err)
			}
			s.applied = append(s.applied, Argument{Name: setting.Name, Value: value})
		}
		if err := check(); err != nil {
			return s.file.SettingError(setting, err)
		}
	}
	return nil
}

// settingOf converts a flag to a setting, in the form that a user would write.
func settingOf(f *pflag.Flag) nodefile.Setting {
	if list, ok := f.Value.(listValue); ok {
		return nodefile.Setting{Name: f.Name, Values: list.GetSlice(), List: true}
	}
	return nodefile.Setting{Name: f.Name, Values: []string{f.Value.String()}}
}

// Save saves the flags of this start, and reports whether it could. A failure is only a warning, because the node is
// already up.
func (s *Settings) Save(stderr io.Writer) bool {
	err := s.file.Remember(s.changed)
	if err != nil {
		var flags []string
		for _, f := range s.changed {
			flags = append(flags, "--"+f.Name)
		}
		fmt.Fprintf(stderr, "meshnode: could not save %s, so they apply to this start only: %v\n", strings.Join(flags, ", "), err)
	}
	return err == nil
}
